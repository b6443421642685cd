//! What the unit tests of several modules need.

use aurora_page::{Column, DataType, KeyPart, Lsn, Schema};

use crate::Cluster;

/// A table of numbers.
pub(crate) fn ids() -> Schema {
    let id = Column {
        id: 0,
        name: "id".into(),
        data_type: DataType::Int64,
        nullable: false,
    };
    let key = KeyPart {
        column: 0,
        descending: false,
    };
    Schema::new(1, vec![id], vec![key]).unwrap()
}

/// Makes such a table; gives the LSN of its commit once that is durable.
pub(crate) fn make_table(cluster: &Cluster, name: &str) -> Lsn {
    let made = cluster.run(&|| false, |engine| {
        engine.create_table(name, ids(), false, cluster.now_us())
    });
    let lsn = made.unwrap().1.unwrap().lsn;
    cluster.wait_durable(lsn, &|| false).unwrap();
    lsn
}
