//! Fuzzes frames between services: requests, replies and every message type they can carry.
#![no_main]

use std::time::Duration;

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use ordain::internal::actors::describe_messages;
use ordain::internal::transport::{Parcel, Payload, Visit, Want, frame};
use ordain::transport::{Cx, Message};

/// Decodes a body as each message type and as its reply.
struct Bodies<'a> {
    method: &'a str,
    body: &'a Payload,
}

impl Visit for Bodies<'_> {
    fn message<M: Message>(&mut self) {
        if !self.method.is_empty() && self.method != M::NAME {
            return;
        }
        let Some(body) = self.body.duplicate() else { return };
        if let Ok((message, _)) = body.into_message::<M>() {
            let parcel = Parcel::new(Cx::system(Duration::from_secs(1)), Want::Reply, message);
            let Ok(body) = parcel.body.encode(u16::MAX) else { return };
            let (again, _) = Payload::Wire(body.clone()).into_message::<M>().expect("encoded data decodes");
            let again = Parcel::new(parcel.cx, Want::Reply, again).body.encode(u16::MAX).ok();
            // Compare only lengths, because maps and sets have no fixed order.
            assert_eq!(again.map(|again| again.body.len()), Some(body.body.len()));
        }
        if let Some(body) = self.body.duplicate() {
            drop(body.into_reply::<M>());
        }
    }
}

fuzz_target!(|octets: &[u8]| {
    let octets = Bytes::copy_from_slice(octets);
    if let Ok(parcel) = frame::read_request(&octets) {
        describe_messages(&mut Bodies { method: parcel.method.as_str(), body: &parcel.body });
        if let Ok(written) = frame::write_request(&parcel, u16::MAX) {
            let again = frame::read_request(&written).expect("encoded data decodes");
            assert_eq!((again.method.as_str(), again.lane), (parcel.method.as_str(), parcel.lane));
            assert_eq!(again.body.encode(u16::MAX).ok(), parcel.body.encode(u16::MAX).ok());
        }
    }
    match frame::read_reply(&octets) {
        Ok(body) => describe_messages(&mut Bodies { method: "", body: &body }),
        Err(fault) => {
            let again = frame::read_reply(&frame::write_reply("m", &Err(fault.clone())));
            assert_eq!(again.err(), Some(fault));
        }
    }
});
