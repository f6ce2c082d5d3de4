//! Keeps a request's permits until its client has taken the response, so that unread responses count against their
//! project. [`super::connections`] closes the connection of a client that stops reading.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use actix_web::body::{BodySize, BoxBody, MessageBody};
use bytes::Bytes;

/// The server copies each chunk into a buffer, which keeps its size for as long as the connection is open.
const CHUNK_BYTES: usize = 64 << 10;

/// Drops `permits` after the last chunk of `body`, or now if the body is only one chunk.
pub(super) fn hold_until_sent(body: BoxBody, permits: impl Unpin + 'static) -> BoxBody {
    match body.size() {
        BodySize::None => body,
        BodySize::Sized(length) if length <= CHUNK_BYTES as u64 => body,
        _ => Sending { body, rest: Bytes::new(), _permits: permits }.boxed(),
    }
}

struct Sending<P> {
    body: BoxBody,
    /// What is left of the piece that `body` has given last.
    rest: Bytes,
    _permits: P,
}

impl<P: Unpin> MessageBody for Sending<P> {
    type Error = <BoxBody as MessageBody>::Error;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let Self { body, rest, .. } = self.get_mut();
        if rest.is_empty() {
            match ready!(Pin::new(body).poll_next(cx)) {
                Some(Ok(piece)) => *rest = piece,
                end => return Poll::Ready(end),
            }
        }
        Poll::Ready(Some(Ok(rest.split_to(rest.len().min(CHUNK_BYTES)))))
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::rc::Rc;

    use super::*;

    #[tokio::test]
    async fn only_a_body_of_several_chunks_holds_the_permits() {
        for (length, chunks, holders) in [(CHUNK_BYTES, 1, 1), (2 * CHUNK_BYTES + 1, 3, 2)] {
            let (permit, text) = (Rc::new(()), Vec::from_iter(b"abc".iter().copied().cycle().take(length)));
            let (mut body, mut sent) =
                (hold_until_sent(text.clone().boxed(), Rc::clone(&permit)), Vec::new());
            while let Some(chunk) = poll_fn(|cx| Pin::new(&mut body).poll_next(cx)).await {
                assert_eq!(Rc::strong_count(&permit), holders);
                sent.push(chunk.unwrap());
            }
            drop(body);
            assert_eq!((sent.len(), Rc::strong_count(&permit)), (chunks, 1));
            assert!(sent.concat() == text);
        }
    }
}
