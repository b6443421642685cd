//! Determines how much memory the process can still use: the host's available memory, capped by cgroup limits.

use std::fs::read_to_string;
use std::path::Path;

use crate::io::mount_table::{self, MountEntry};

/// The names of a cgroup's files in one version of the interface.
struct CgroupFiles {
    limits: &'static [&'static str],
    usage: &'static str,
    /// The lines of `memory.stat` that count the page cache, which the kernel reclaims before it invokes the OOM
    /// killer.
    cache: [&'static str; 2],
}

const V1: CgroupFiles = CgroupFiles {
    limits: &["memory.limit_in_bytes"],
    usage: "memory.usage_in_bytes",
    cache: ["total_inactive_file", "total_active_file"],
};
const V2: CgroupFiles = CgroupFiles {
    limits: &["memory.max", "memory.high"],
    usage: "memory.current",
    cache: ["inactive_file", "active_file"],
};

/// Returns the bytes that this process can still use, or `None` if the system does not say.
pub fn available_memory() -> Option<u64> {
    available_bytes(Path::new("/"))
}

/// Like [`available_memory`], but assumes that at least half of the host's memory and of each cgroup limit is
/// available, because other processes may be using memory only briefly.
pub fn long_term_available_memory() -> Option<u64> {
    least_bytes(Path::new("/"), lasting)
}

fn lasting(total: u64, available: u64) -> u64 {
    available.max(total / 2)
}

/// Returns the available memory in bytes, or `None` if unknown. `root` is the directory that contains `proc` and `sys`.
pub fn available_bytes(root: &Path) -> Option<u64> {
    least_bytes(root, |_, available| available)
}

/// Computes the usable bytes of the host or a cgroup from its total and its available bytes.
type Measure = fn(u64, u64) -> u64;

fn least_bytes(root: &Path, measure: Measure) -> Option<u64> {
    let meminfo = read_to_string(root.join("proc/meminfo")).unwrap_or_default();
    let bytes = |name: &str| field(&meminfo, name).map(|kib| kib << 10);
    let total = bytes("MemTotal:").unwrap_or(0);
    let host = bytes("MemAvailable:").map(|available| measure(total, available));
    let groups = read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let mounts = mount_table::read(root);
    let limited = groups
        .lines()
        .filter_map(|line| available_in_hierarchy(root, &mounts, line, measure));
    limited.chain(host).min()
}

/// Returns the minimum of the usable bytes of a cgroup and its ancestors, for one line of `/proc/self/cgroup`.
fn available_in_hierarchy(
    root: &Path,
    mounts: &[MountEntry],
    line: &str,
    measure: Measure,
) -> Option<u64> {
    let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
    let has_memory = |list: &str| list.split(',').any(|name| name == "memory");
    let (interface, kind) = match controllers {
        "" => (&V2, "cgroup2"),
        _ if has_memory(controllers) => (&V1, "cgroup"),
        _ => return None,
    };
    let is_hierarchy = |mount: &&MountEntry| {
        mount.kind == kind && (controllers.is_empty() || has_memory(&mount.options))
    };
    let through = |mount: &MountEntry| {
        // Make the cgroup's path relative to the mount's root, because a container may see only its own subtree.
        let below = Path::new(group).strip_prefix(&mount.root).ok()?;
        let top = root.join(mount.point.strip_prefix("/").ok()?);
        let levels = below.ancestors();
        levels
            .filter_map(|level| available_in(&top.join(level), interface, measure))
            .min()
    };
    mounts.iter().filter(is_hierarchy).filter_map(through).min()
}

/// Returns the usable bytes of one cgroup, or `None` if it has no limit.
fn available_in(dir: &Path, interface: &CgroupFiles, measure: Measure) -> Option<u64> {
    let read = |name: &str| read_to_string(dir.join(name)).unwrap_or_default();
    let number = |name: &str| read(name).trim().parse::<u64>().ok();
    let limits = interface.limits.iter();
    let limit = limits.filter_map(|name| number(name)).min()?;
    let stat = read("memory.stat");
    let cache = interface.cache.iter().filter_map(|name| field(&stat, name));
    let usage = number(interface.usage).unwrap_or(0);
    let available = limit.saturating_sub(usage.saturating_sub(cache.sum()));
    Some(measure(limit, available))
}

/// Returns the number that follows `name` at the start of a line.
fn field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        (words.next()? == name).then(|| words.next()?.parse().ok())?
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::io::mount_table::fake::FakeRoot;

    fn host(name: &str, cgroup: &str, mountinfo: &str) -> FakeRoot {
        let root = FakeRoot::new(name);
        root.write("proc/meminfo", "MemTotal: 9000 kB\nMemAvailable: 8000 kB\n");
        root.write("proc/self/cgroup", cgroup);
        root.write("proc/self/mountinfo", mountinfo);
        root
    }

    #[test]
    fn the_tightest_v2_ancestor_counts_and_its_page_cache_is_available() {
        let mount = "30 25 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw\n";
        let root = host("v2", "0::/pod/app\n", mount);
        root.write("sys/fs/cgroup/pod/app/memory.max", "max\n");
        assert_eq!(available_bytes(&root.0), Some(8000 << 10));
        root.write("sys/fs/cgroup/pod/app/memory.max", "5000\n");
        root.write("sys/fs/cgroup/pod/app/memory.current", "1000\n");
        assert_eq!(available_bytes(&root.0), Some(4000));
        root.write("sys/fs/cgroup/pod/memory.max", "6000\n");
        root.write("sys/fs/cgroup/pod/memory.current", "5500\n");
        let stat = "anon 5200\ninactive_file 200\nactive_file 100\n";
        root.write("sys/fs/cgroup/pod/memory.stat", stat);
        assert_eq!(available_bytes(&root.0), Some(800));
        root.write("sys/fs/cgroup/pod/memory.high", "4000\n");
        assert_eq!(available_bytes(&root.0), Some(0));
        assert_eq!(least_bytes(&root.0, lasting), Some(2000));
    }

    #[test]
    fn a_v1_container_sees_its_own_group_at_the_mount_point() {
        let mounts = "31 25 0:27 /docker/a /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n\
                      32 25 0:28 /docker/a /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n";
        let root = host("v1", "5:cpu:/docker/a\n4:memory:/docker/a\n0::/\n", mounts);
        let limit = "sys/fs/cgroup/memory/memory.limit_in_bytes";
        root.write(limit, "9223372036854771712\n");
        root.write("sys/fs/cgroup/memory/memory.usage_in_bytes", "3000\n");
        assert_eq!(available_bytes(&root.0), Some(8000 << 10));
        root.write(limit, "4096\n");
        assert_eq!(available_bytes(&root.0), Some(1096));
    }

    #[test]
    fn a_system_without_proc_has_no_answer() {
        assert_eq!(available_bytes(&FakeRoot::new("no-proc").0), None);
    }
}
