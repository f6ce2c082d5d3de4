//! Answers for the same connection that are ready at the same time travel in one message: a broker's work is for messages,
//! not for octets.
//!
//! Whoever has an answer for an address first lets everything else that is ready run, and sends what has come together by then.
//!
//! Invariants: an answer is sent by whoever was told so when he added it, and nobody else. Only those get several in one who
//! say that they read them: by a sign before the number of their request, which older builds give back as it is. Long
//! answers travel alone.

use std::collections::HashMap;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use lapin::types::ShortString;
use parking_lot::Mutex;

/// What stands for the request's number on a message with several answers.
pub(super) const SEVERAL: &str = "*";
/// Longer answers travel alone.
const LONGEST: usize = 16 * 1024;
/// Number and length, before each.
const HEAD: usize = 12;

/// An answer that is ready.
#[derive(Debug)]
pub(super) struct Answer {
    /// That of its request.
    pub(super) number: u64,
    pub(super) frame: Bytes,
    /// The delivery to be acknowledged once it is written.
    pub(super) tag: Option<u64>,
}

/// Answers that wait for others, by the address they go to.
#[derive(Debug, Default)]
pub(super) struct Gathering(Mutex<HashMap<ShortString, Vec<Answer>>>);

impl Gathering {
    /// Whether an answer may wait for others.
    pub(super) fn suits(frame: &Bytes) -> bool {
        frame.len() <= LONGEST
    }

    /// Adds an answer. True if it is the first: whoever added it sends what is there a moment later.
    pub(super) fn add(&self, to: &ShortString, answer: Answer) -> bool {
        let mut waiting = self.0.lock();
        if let Some(answers) = waiting.get_mut(to) {
            answers.push(answer);
            return false;
        }
        waiting.insert(to.clone(), vec![answer]);
        true
    }

    /// What is to be sent there.
    pub(super) fn take(&self, to: &ShortString) -> Vec<Answer> {
        self.0.lock().remove(to).unwrap_or_default()
    }
}

/// One body for several answers.
pub(super) fn write(answers: &[Answer]) -> Bytes {
    let length = answers.iter().map(|answer| HEAD + answer.frame.len()).sum();
    let mut body = BytesMut::with_capacity(length);
    for Answer { number, frame, .. } in answers {
        body.put_u64(*number);
        // No longer than `LONGEST`.
        body.put_u32(u32::try_from(frame.len()).unwrap_or_default());
        body.put_slice(frame);
    }
    body.freeze()
}

/// The answers in a body that [`write`] wrote, each with its number. Ends where something is missing.
pub(super) fn read(mut body: Bytes) -> impl Iterator<Item = (u64, Bytes)> {
    std::iter::from_fn(move || {
        let number = body.try_get_u64().ok()?;
        let length = usize::try_from(body.try_get_u32().ok()?).ok()?;
        (length <= body.len()).then(|| (number, body.split_to(length)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(number: u64, text: &'static str) -> Answer {
        Answer { number, frame: Bytes::from_static(text.as_bytes()), tag: None }
    }

    #[test]
    fn the_first_to_come_sends_for_all_of_an_address() {
        let (gathering, here, there) = (Gathering::default(), "here".into(), "there".into());
        assert!(gathering.add(&here, answer(1, "a")));
        assert!(gathering.add(&there, answer(1, "b")));
        assert!(!gathering.add(&here, answer(2, "c")));
        let numbers = |to| gathering.take(to).iter().map(|answer| answer.number).collect::<Vec<_>>();
        assert_eq!((numbers(&here), numbers(&there), numbers(&here)), (vec![1, 2], vec![1], vec![]));
        assert!(gathering.add(&here, answer(3, "d")));
    }

    #[test]
    fn several_are_read_as_they_were_written_and_a_torn_one_is_none() {
        let body = write(&[answer(7, "seven"), answer(u64::MAX, ""), answer(9, "nine")]);
        let read = |body: Bytes| read(body).map(|(number, frame)| (number, frame.len())).collect::<Vec<_>>();
        assert_eq!(read(body.clone()), [(7, 5), (u64::MAX, 0), (9, 4)]);
        for length in 0..body.len() {
            assert!(read(body.slice(..length)).len() < 3);
        }
    }
}
