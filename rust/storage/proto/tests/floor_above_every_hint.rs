//! Recovery must treat everything at or below the manifest's GC horizon as durable.
//!
//! A copy learns the VDL from the next batch, so on an idle volume every VDL hint is below the VDL. Once the backtrack
//! window passes, the GC horizon rises to the VDL, and page images replace the records between hint and horizon. A
//! recovery that started from the hints would find no such records, and would truncate acknowledged commits.

use crate::common;

use aurora_page::Lsn;
use aurora_proto::*;
use aurora_redo::PgId;
use common::*;

#[test]
fn what_is_at_or_below_the_collection_floor_is_never_cut_off() {
    let manifest = manifest(1, 100).with_floor(Lsn(105)).unwrap().recovering();
    let mut recovery = Recovery::new(&manifest, &[]).unwrap();
    for node in 0..6 {
        let inventory = Inventory {
            pg: PgId(0),
            node: NodeId(node),
            epoch: manifest.epoch,
            scl: Lsn(105),
            vdl_hint: Lsn(100),
            records: Vec::new(),
        };
        recovery.on_inventory(inventory).unwrap();
    }
    let plan = recovery.plan().unwrap();
    assert_eq!((plan.vdl(), plan.tail(PgId(0))), (Lsn(105), Lsn(105)));
    assert!(plan.ready());
}
