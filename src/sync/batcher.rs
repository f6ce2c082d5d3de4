//! A line of those who want the same kind of work, which one at a time does for all who came before it began.
//!
//! Invariants: whoever stands in the line has somebody at work; work begins after those it is for have come. If the work is given
//! up, so are they.

use std::sync::Arc;

use parking_lot::Mutex;

/// The line; clones share it.
#[derive(Debug)]
pub(crate) struct Line<T>(Arc<Mutex<Queue<T>>>);

#[derive(Debug)]
struct Queue<T> {
    waiting: Vec<T>,
    /// Somebody works, and will work again for those who came meanwhile.
    is_busy: bool,
}

/// Held by whoever works.
#[derive(Debug)]
pub(crate) struct Turn<T> {
    line: Line<T>,
    /// Set once nobody waited: from then on another may have a turn.
    is_over: bool,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { waiting: Vec::new(), is_busy: false }
    }
}

impl<T> Default for Line<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T> Line<T> {
    /// Stands in line unless `most` do. The turn, if nobody has it; whoever does not take it gives up all who wait.
    pub(crate) fn join(&self, one: T, most: usize) -> Result<Option<Turn<T>>, Full> {
        let mut queue = self.0.lock();
        if queue.waiting.len() >= most {
            return Err(Full);
        }
        queue.waiting.push(one);
        let was_busy = std::mem::replace(&mut queue.is_busy, true);
        Ok((!was_busy).then(|| Turn { line: Self(Arc::clone(&self.0)), is_over: false }))
    }
}

/// Too many wait.
#[derive(Debug)]
pub(crate) struct Full;

impl<T> Turn<T> {
    /// All who wait; if there are none, the turn is over.
    pub(crate) fn next(&mut self) -> Vec<T> {
        let mut queue = self.line.0.lock();
        let waiting = std::mem::take(&mut queue.waiting);
        queue.is_busy = !waiting.is_empty();
        self.is_over = !queue.is_busy;
        waiting
    }
}

impl<T> Drop for Turn<T> {
    fn drop(&mut self) {
        // Otherwise nobody would ever work again after a panic.
        if !self.is_over {
            let given_up = std::mem::take(&mut *self.line.0.lock());
            drop(given_up);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_at_a_time_works_for_all_who_came() {
        let line = Line::default();
        let mut turn = line.join(1, 2).unwrap().unwrap();
        assert!(line.join(2, 2).unwrap().is_none() && line.join(3, 2).is_err());
        assert_eq!(turn.next(), [1, 2]);
        assert!(line.join(3, 2).unwrap().is_none());
        assert_eq!(turn.next(), [3]);
        assert!(turn.next().is_empty());
        let _other = line.join(4, 2).unwrap().unwrap();
        drop(turn);
        assert!(line.join(5, 2).unwrap().is_none(), "a turn that is over ends no other");
    }

    #[test]
    fn who_waits_for_work_that_is_given_up_is_given_up() {
        let line = Line::default();
        let (to, mut answer) = tokio::sync::oneshot::channel::<()>();
        let turn = line.join(to, 9).unwrap().unwrap();
        drop(turn);
        assert!(
            answer.try_recv().is_err_and(|error| error == tokio::sync::oneshot::error::TryRecvError::Closed)
        );
        assert!(line.join(tokio::sync::oneshot::channel().0, 9).unwrap().is_some());
    }
}
