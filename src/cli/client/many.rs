//! Runs a command's step for many zones together.
//!
//! The server gives each project its share, so a command cannot crowd out other projects.

use anyhow::{Context as _, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use super::note;

/// Enough for the server to commit several changes at once, and for one zone's wait not to hold up the others.
const CONCURRENT_ZONES: usize = 16;

/// The shells' exit code for SIGINT.
const INTERRUPTED: i32 = 130;

/// Ctrl-C while a command changes several zones. The first one lets the command report what has happened to each zone.
/// The default value is never interrupted.
#[derive(Default)]
pub(super) struct Interrupt(CancellationToken);

impl Interrupt {
    /// With one zone there is nothing to report, so Ctrl-C then ends the process as usual.
    pub(super) fn listen(zones: usize) -> anyhow::Result<Self> {
        let seen = CancellationToken::new();
        if zones > 1 {
            let mut signals = signal(SignalKind::interrupt()).context("failed to listen for Ctrl-C")?;
            let seen = seen.clone();
            tokio::spawn(async move {
                signals.recv().await;
                seen.cancel();
                note("Interrupted: finishing the zones that have begun. Press Ctrl-C again to stop now.");
                if signals.recv().await.is_some() {
                    std::process::exit(INTERRUPTED);
                }
            });
        }
        Ok(Self(seen))
    }

    /// Fails if a further zone must not begin.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        ensure!(!self.0.is_cancelled(), "not begun, because the command was interrupted");
        Ok(())
    }

    /// Runs a step that changes nothing, and ends it at Ctrl-C.
    pub(super) async fn ends<T>(&self, step: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        self.0.run_until_cancelled(step).await.context("the command was interrupted")?
    }
}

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
