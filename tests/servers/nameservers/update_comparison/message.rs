//! Encodes and sends updates, which may be malformed. An update is a list of lines, with names relative to the zone:
//!
//! - `add NAME TTL TYPE DATA` and `del NAME [TYPE [DATA]]` are operations.
//! - `yx NAME [TYPE [DATA]]` and `nx NAME [TYPE]` are prerequisites.
//! - `operation` and `prerequisite` take `NAME TYPE CLASS TTL [HEX]` in numbers, and check nothing.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;

use ordain::internal::dns::tsig::{Key, SignedBy};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::tsig_key::TsigAlgorithm;
use ordain_domain::dns::zonefile::read_stored;
use ordain_runtime::clock::Clock;

use crate::support::bind::KEY_NAME;
use crate::support::dnssec::ORIGIN;
use crate::support::update::{ANY, IN, NONE};
use crate::support::wait::LIMIT;

fn owner(text: &str) -> Vec<u8> {
    let name = match text {
        "@" => ORIGIN.to_owned(),
        _ if text.ends_with('.') => text.to_owned(),
        _ => format!("{text}.{ORIGIN}"),
    };
    Name::parse(&name).unwrap().to_wire()
}

/// The type number and data of `[TYPE [DATA]]`.
fn typed(words: &[&str]) -> (u16, Option<Vec<u8>>) {
    let Some((kind, data)) = words.split_first() else { return (ANY, None) };
    let kind: RecordType = kind.parse().unwrap();
    let read = || read_stored(kind, &data.join(" ")).unwrap_or_else(|error| panic!("{words:?}: {error}"));
    (kind.number(), (!data.is_empty()).then(|| read().to_wire()))
}

fn record(line: &str) -> Vec<u8> {
    let words: Vec<&str> = line.split(' ').collect();
    let (class, ttl, (kind, data)): (u16, u32, _) = match words[0] {
        "add" => (IN, words[2].parse().unwrap(), typed(&words[3..])),
        "del" if words.len() > 3 => (NONE, 0, typed(&words[2..])),
        "yx" if words.len() > 3 => (IN, 0, typed(&words[2..])),
        "del" | "yx" => (ANY, 0, typed(&words[2..])),
        "nx" => (NONE, 0, typed(&words[2..])),
        _ => {
            let data = words.get(5).map(|hex| data_encoding::HEXLOWER.decode(hex.as_bytes()).unwrap());
            (words[3].parse().unwrap(), words[4].parse().unwrap(), (words[2].parse().unwrap(), data))
        }
    };
    let data = data.unwrap_or_default();
    let [kind, class, length] = [kind, class, u16::try_from(data.len()).unwrap()].map(u16::to_be_bytes);
    [owner(words[1]).as_slice(), &kind, &class, &ttl.to_be_bytes(), &length, &data].concat()
}

/// Sends a signed update over TCP, and returns the response code.
pub(super) fn send(port: u16, secret: &str, lines: &[String]) -> u8 {
    let is_prerequisite =
        |line: &&String| ["yx", "nx", "prerequisite"].iter().any(|verb| line.starts_with(verb));
    let (prerequisites, operations): (Vec<_>, Vec<_>) = lines.iter().partition(is_prerequisite);
    let count = |number: usize| u16::try_from(number).unwrap();
    let header =
        [1, 5 << 11, 1, count(prerequisites.len()), count(operations.len()), 0].map(u16::to_be_bytes);
    let mut message = [header.as_flattened(), &owner("@"), &[0, 6, 0, 1]].concat();
    message.extend(prerequisites.into_iter().chain(operations).flat_map(|line| record(line)));
    let key = Key::new(KEY_NAME, TsigAlgorithm::HmacSha256, secret).unwrap();
    let _verifier = SignedBy::new(Arc::new(key), Clock::system()).sign(&mut message, 0);

    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    stream.write_all(&[count(message.len()).to_be_bytes().as_slice(), &message].concat()).unwrap();
    let mut length = [0; 2];
    stream.read_exact(&mut length).unwrap();
    let mut response = vec![0; u16::from_be_bytes(length).into()];
    stream.read_exact(&mut response).unwrap();
    response[3] & 0xf
}
