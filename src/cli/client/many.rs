//! Runs a command's step for many zones together.
//!
//! The server gives each project its share, so a command cannot crowd out other projects.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

/// Enough for the server to commit several changes at once, and for one zone's wait not to hold up the others.
const CONCURRENT_ZONES: usize = 16;

/// A bar that shows only on a terminal, and disappears when it is dropped.
pub(super) fn progress(title: &'static str, zones: usize) -> anyhow::Result<ProgressBar> {
    if zones <= 1 {
        return Ok(ProgressBar::hidden());
    }
    let style = ProgressStyle::with_template("{msg} {wide_bar} {pos}/{len} zones, {eta} left")?;
    Ok(ProgressBar::new(zones as u64)
        .with_style(style)
        .with_message(title)
        .with_finish(ProgressFinish::AndClear))
}

/// Runs a step for each item, with a progress bar. The results keep their order.
pub(super) async fn each<T, R>(
    title: &'static str,
    items: Vec<T>,
    step: impl AsyncFn(T) -> anyhow::Result<R>,
) -> anyhow::Result<Vec<R>> {
    each_counted(&progress(title, items.len())?, items, step).await
}

/// Like [`each`], for a part of what the bar counts.
pub(super) async fn each_counted<T, R>(
    bar: &ProgressBar,
    items: Vec<T>,
    step: impl AsyncFn(T) -> anyhow::Result<R>,
) -> anyhow::Result<Vec<R>> {
    let step = &step;
    let numbered = stream::iter(items)
        .enumerate()
        .map(|(index, item)| async move { anyhow::Ok((index, step(item).await?)) });
    let mut results: Vec<_> =
        numbered.buffer_unordered(CONCURRENT_ZONES).inspect(|_| bar.inc(1)).try_collect().await?;
    results.sort_unstable_by_key(|(index, _)| *index);
    Ok(results.into_iter().map(|(_, result)| result).collect())
}
