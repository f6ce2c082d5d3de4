//! A resolver for the targets of ALIAS records, which gives every name one address.

use std::net::{Ipv4Addr, UdpSocket};

use hickory_proto::op::{Message, MessageType};
use hickory_proto::rr::rdata::A;
use hickory_proto::rr::{RData, Record, RecordType};

use super::super::setup::Setup;
use crate::support::dnssec::ORIGIN;
use crate::support::wait::until;

pub(crate) const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 80);

/// Answers on a free loopback port until the process ends. Returns the setting that names it.
pub(crate) fn start() -> String {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let setting = format!("alias.resolvers = [\"{}\"]\n", socket.local_addr().unwrap());
    std::thread::spawn(move || {
        let mut buffer = [0; 1232];
        while let Ok((length, peer)) = socket.recv_from(&mut buffer) {
            let mut message = Message::from_vec(&buffer[..length]).unwrap();
            message.metadata.message_type = MessageType::Response;
            message.metadata.recursion_available = true;
            let query = message.queries[0].clone();
            if query.query_type() == RecordType::A {
                message.answers.push(Record::from_rdata(query.name().clone(), 60, RData::A(A(ADDRESS))));
            }
            socket.send_to(&message.to_vec().unwrap(), peer).unwrap();
        }
    });
    setting
}

/// Waits until the apex has the resolver's address.
pub(super) fn until_served(setup: &Setup) {
    let address = ADDRESS.to_string();
    until("the address of the ALIAS", || setup.dig(&format!("{ORIGIN} A")).concat().ends_with(&address));
}
