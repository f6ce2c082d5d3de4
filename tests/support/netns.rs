//! Network namespaces for test processes. Each has two links to the test, one for cluster traffic and one for
//! everything else. Either link can be cut silently.
//!
//! Invariants:
//! - Names and addresses derive from the test's process id, so concurrent tests do not collide.
//! - Namespaces are removed on drop. Those of a killed test are removed by the next test.
//! - A test fails without the privilege to create namespaces.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::process::Command;

/// One of a namespace's two links.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Way {
    /// Between the members of the cluster.
    Cluster,
    /// To the database, the broker and the name server.
    Services,
}

impl Way {
    const ALL: [Self; 2] = [Self::Cluster, Self::Services];

    const fn letter(self) -> char {
        match self {
            Self::Cluster => 'c',
            Self::Services => 's',
        }
    }

    /// The second octet of the link's addresses, which are in the benchmarking range (RFC 2544) to avoid conflicts.
    const fn octet(self) -> u8 {
        match self {
            Self::Cluster => 19,
            Self::Services => 18,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Namespaces {
    net: u8,
    count: usize,
}

impl Namespaces {
    /// Creates `count` namespaces.
    pub(crate) fn make(count: usize) -> Self {
        remove_left_over();
        let taken = |net: u8| std::path::Path::new(&format!("/sys/class/net/ob{net}c")).exists();
        let first = u8::try_from(std::process::id() % 200).unwrap();
        let net = (0..200).map(|step| (first + step) % 200).find(|net| !taken(*net)).unwrap();
        let namespaces = Self { net, count };
        if let Err(reason) = namespaces.build() {
            panic!("cannot create network namespaces, which needs root: {reason}");
        }
        namespaces
    }

    fn build(&self) -> Result<(), String> {
        for way in Way::ALL {
            let bridge = self.bridge(way);
            let address = format!("{}/24", self.host(way));
            ip(&["link", "add", &bridge, "type", "bridge"])?;
            ip(&["addr", "add", &address, "dev", &bridge])?;
            ip(&["link", "set", &bridge, "up"])?;
        }
        for index in 0..self.count {
            let name = self.name(index);
            ip(&["netns", "add", &name])?;
            ip(&["-n", &name, "link", "set", "lo", "up"])?;
            for way in Way::ALL {
                let (near, far) = (self.wire(index, way), format!("far{}", way.letter()));
                let address = format!("{}/24", self.address(index, way));
                ip(&["link", "add", &near, "type", "veth", "peer", "name", &far, "netns", &name])?;
                ip(&["link", "set", &near, "master", &self.bridge(way), "up"])?;
                ip(&["-n", &name, "addr", "add", &address, "dev", &far])?;
                ip(&["-n", &name, "link", "set", &far, "up"])?;
            }
        }
        Ok(())
    }

    /// The test's own address on a link.
    pub(crate) fn host(&self, way: Way) -> IpAddr {
        Ipv4Addr::new(198, way.octet(), self.net, 1).into()
    }

    /// A namespace's address on a link.
    pub(crate) fn address(&self, index: usize, way: Way) -> IpAddr {
        Ipv4Addr::new(198, way.octet(), self.net, u8::try_from(index).unwrap() + 2).into()
    }

    /// The command prefix that runs a program in a namespace.
    pub(crate) fn enter(&self, index: usize) -> Vec<String> {
        ["ip", "netns", "exec", &self.name(index)].map(str::to_owned).to_vec()
    }

    /// Takes a link down.
    pub(crate) fn cut(&self, index: usize, way: Way) {
        ip(&["link", "set", &self.wire(index, way), "down"]).unwrap();
    }

    /// Brings a link back up.
    pub(crate) fn mend(&self, index: usize, way: Way) {
        ip(&["link", "set", &self.wire(index, way), "up"]).unwrap();
    }

    fn bridge(&self, way: Way) -> String {
        format!("ob{}{}", self.net, way.letter())
    }

    fn wire(&self, index: usize, way: Way) -> String {
        format!("ow{}{}{index}", self.net, way.letter())
    }

    fn name(&self, index: usize) -> String {
        format!("ordain-test-{}-{}-{index}", std::process::id(), self.net)
    }
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        for index in 0..self.count {
            // Deleting a namespace also deletes its veth pairs.
            let _ = ip(&["netns", "del", &self.name(index)]);
        }
        for way in Way::ALL {
            let _ = ip(&["link", "del", &self.bridge(way)]);
        }
    }
}

/// Removes the namespaces and bridges of test processes that have exited.
fn remove_left_over() {
    let Ok(namespaces) = std::fs::read_dir("/run/netns") else { return };
    for name in namespaces.filter_map(|entry| entry.ok()?.file_name().into_string().ok()) {
        let Some((pid, rest)) = name.strip_prefix("ordain-test-").and_then(|rest| rest.split_once('-'))
        else {
            continue;
        };
        if !std::path::Path::new(&format!("/proc/{pid}")).exists() {
            let _ = ip(&["netns", "del", &name]);
            for way in Way::ALL {
                let net = rest.split_once('-').map_or(rest, |(net, _)| net);
                let _ = ip(&["link", "del", &format!("ob{net}{}", way.letter())]);
            }
        }
    }
}

fn ip(arguments: &[&str]) -> Result<(), String> {
    let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default());
    let ran = Command::new("ip").args(arguments).env("PATH", path).output();
    let output = ran.map_err(|error| format!("ip cannot be run: {error}"))?;
    let told = String::from_utf8_lossy(&output.stderr);
    if output.status.success() { Ok(()) } else { Err(format!("ip {}: {}", arguments.join(" "), told.trim())) }
}

/// A size-limited tmpfs.
#[derive(Debug)]
pub(crate) struct SmallDisk {
    folder: std::path::PathBuf,
}

impl SmallDisk {
    /// Mounts a tmpfs of `size` MiB on `folder`.
    pub(crate) fn under(folder: &std::path::Path, size: usize) -> Self {
        std::fs::create_dir_all(folder).unwrap();
        let options = format!("size={size}m,mode=700");
        let mounted = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &options, "ordain-test"])
            .arg(folder)
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&mounted.stderr);
        assert!(mounted.status.success(), "cannot mount a tmpfs, which needs root: {stderr}");
        Self { folder: folder.to_owned() }
    }

    /// Uses up all free space.
    pub(crate) fn fill(&self) {
        use std::io::Write as _;
        let mut ballast = std::fs::File::create(self.folder.join("ballast")).unwrap();
        let mut size = 1 << 20;
        while size > 0 {
            if ballast.write_all(&vec![0; size]).is_err() {
                size /= 2;
            }
        }
    }

    /// Frees the space used by `fill`.
    pub(crate) fn empty(&self) {
        std::fs::remove_file(self.folder.join("ballast")).unwrap();
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(&self.folder).output();
    }
}

/// Environment variables that make libfaketime read the wall clock from `file` and leave the monotonic clock unchanged.
pub(crate) fn other_time(file: &std::path::Path) -> Vec<(String, String)> {
    let libraries = ["/usr/lib/x86_64-linux-gnu", "/usr/lib/aarch64-linux-gnu"];
    let library = libraries.iter().map(|folder| format!("{folder}/faketime/libfaketimeMT.so.1"));
    let Some(library) = library.into_iter().find(|path| std::path::Path::new(path).exists()) else {
        panic!("libfaketime is missing (scripts/lib/install.sh installs it)");
    };
    let file = file.to_string_lossy().into_owned();
    let variables = [
        ("LD_PRELOAD", library.as_str()),
        ("FAKETIME_TIMESTAMP_FILE", file.as_str()),
        ("FAKETIME_NO_CACHE", "1"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("DONT_FAKE_MONOTONIC", "1"),
        ("FAKETIME_DONT_RESET", "1"),
    ];
    variables.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec()
}

/// Combines `ip` with a port that is free on this machine.
pub(crate) fn at(ip: IpAddr) -> SocketAddr {
    SocketAddr::new(ip, super::ports::free_port().port())
}
