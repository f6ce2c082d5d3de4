//! Reads the addresses of the system's resolvers.

use std::net::SocketAddr;
use std::path::Path;

use ordain_domain::dns::host_port::HostPort;

const FILE: &str = "/etc/resolv.conf";

pub(super) fn of_system() -> Vec<SocketAddr> {
    parse(&crate::cli::read_text(Path::new(FILE)).unwrap_or_default())
}

/// Like [`of_system`], and warns if there are none.
pub(super) fn for_new_server() -> Vec<SocketAddr> {
    let found = of_system();
    if found.is_empty() {
        crate::cli::warn(format_args!(
            "{FILE} names no usable resolver, so imports do not look for DS records; set [delegation] resolvers"
        ));
    }
    found
}

/// Leaves out an address with an interface, such as `fe80::1%eth0`, which the configuration cannot hold.
fn parse(text: &str) -> Vec<SocketAddr> {
    let resolver = |line: &str| {
        let mut words = line.split(['#', ';']).next()?.split_whitespace();
        words.next().filter(|keyword| *keyword == "nameserver")?;
        Some(SocketAddr::new(words.next()?.parse().ok()?, HostPort::DNS))
    };
    text.lines().filter_map(resolver).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_usable_nameserver_lines_count() {
        let text = "# nameserver 192.0.2.9\nsearch lan\nnameserver\t192.0.2.1# office\r\nnameserver fe80::1%eth0\n\
                    nameserver\nsortlist 192.0.2.0\nnameserver 2001:db8::1";
        assert_eq!(format!("{:?}", super::parse(text)), "[192.0.2.1:53, [2001:db8::1]:53]");
    }
}
