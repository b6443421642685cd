//! Helpers shared by the unit tests.

use aurora_os::util::rng::Rng;
use aurora_page::{DataType, Lsn, Schema};
use aurora_proto::Volume;
use aurora_redo::PgId;
use aurora_volume::node::Node;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::cluster::Parts;
use crate::{Cluster, OpenOptions};

/// Checks that a message round-trips through its encoding, and that a truncated encoding is rejected. Then calls
/// `decode` with randomly corrupted encodings.
pub(crate) fn damage<T: Serialize + DeserializeOwned>(message: &T, decode: impl Fn(&[u8])) {
    let (bytes, rng) = (postcard::to_stdvec(message).unwrap(), Rng::default());
    let decoded: T = postcard::from_bytes(&bytes).unwrap();
    assert_eq!(postcard::to_stdvec(&decoded).unwrap(), bytes);
    assert!((0..bytes.len()).all(|end| postcard::from_bytes::<T>(&bytes[..end]).is_err()));
    for _ in 0..5_000 {
        let mut damaged = bytes.clone();
        for _ in 0..=rng.below(4) {
            damaged[rng.below(bytes.len() as u64) as usize] = rng.next() as u8;
        }
        decode(&damaged);
    }
}

/// A schema with one integer key column.
pub(crate) fn ids() -> Schema {
    Schema::not_null(&[("id", DataType::Int64)], 1).unwrap()
}

/// Creates a table with the schema of [`ids`], and returns the LSN of its durable commit.
pub(crate) fn make_table(cluster: &Cluster, name: &str) -> Lsn {
    let made = cluster.run(&|| false, |engine| {
        engine.create_table(name, ids(), false, cluster.now_us())
    });
    let lsn = made.unwrap().1.unwrap().lsn;
    cluster.wait_durable(lsn, &|| false).unwrap();
    lsn
}

/// A cluster whose first group has records before and after those of another.
pub(crate) fn in_two_groups(options: OpenOptions) -> Cluster {
    let options = OpenOptions {
        segment_bytes: Some(4 << 20),
        ..options
    };
    let cluster = Cluster::open(options).unwrap();
    let volume = &cluster.parts().volume;
    let mut names = (0..1_000).map(|number| format!("t{number}"));
    while volume.segments() == 1 || volume.pgcl(PgId(1)).is_none() {
        make_table(&cluster, &names.next().unwrap());
    }
    make_table(&cluster, &names.next().unwrap());
    cluster
}

/// Makes a node's copy of a group begin again, as when a move to the node is aborted and restarted. The caller holds
/// the maintenance lock.
pub(crate) fn empty_copy(parts: &Parts, node: &Node, pg: PgId) {
    parts.repair.drop_copy(pg, node.id());
    node.add_copy(pg);
}
