//! The root of the test program that `scripts/check-released` builds in a release's folder.
//!
//! It joins the release's examples, and the files that hold its manual's Rust blocks, so that all cost one link.
//! `rust_code.py` writes the blocks that those files lack to `other_blocks.rs`.

#[path = "examples/cluster.rs"]
mod cluster;
#[path = "examples/custom_backend.rs"]
mod custom_backend;
#[path = "tests/in_process/manual.rs"]
mod manual;
mod other_blocks;
#[path = "examples/sink_handler.rs"]
mod sink_handler;
#[path = "tests/in_process/user_crate/mod.rs"]
mod user_crate;
#[path = "examples/world.rs"]
mod world;

/// Stands in for the release's `tests/support`, which uses names that its manual does not show.
mod support {
    /// The requests that `manual.rs` sends in place of the reader's code.
    pub(crate) mod client {
        use std::io::{Read as _, Write as _};
        use std::net::{SocketAddr, TcpStream};

        use serde_json::Value;

        pub(crate) struct Reply {
            status: u16,
            body: String,
        }

        impl Reply {
            #[track_caller]
            pub(crate) fn is(self, status: u16) -> Self {
                assert_eq!(self.status, status, "{}", self.body);
                self
            }
        }

        pub(crate) trait Client {
            fn send(&self, method: &str, path: &str, body: &str) -> Reply;

            fn get(&self, path: &str) -> Reply {
                self.send("GET", path, "")
            }

            fn post(&self, path: &str, body: Value) -> Reply {
                self.send("POST", path, &body.to_string())
            }

            fn read(&self, path: &str) -> Value {
                serde_json::from_str(&self.get(path).is(200).body).unwrap()
            }
        }

        impl Client for SocketAddr {
            fn send(&self, method: &str, path: &str, body: &str) -> Reply {
                let request = format!(
                    "{method} {path} HTTP/1.1\r\nHost: {self}\r\nConnection: close\r\n\
                     Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
                    body.len()
                );
                let mut stream = TcpStream::connect(*self).unwrap();
                stream.write_all(request.as_bytes()).unwrap();
                let mut response = String::new();
                stream.read_to_string(&mut response).unwrap();
                let (head, body) = response.split_once("\r\n\r\n").unwrap();
                Reply { status: head.split(' ').nth(1).unwrap().parse().unwrap(), body: body.to_owned() }
            }
        }
    }
}
