//! The messages that ask a storage server for work.

use aurora_instance::query::message::{Pages, ScanAnswer, ScanPlan, ScanRequest, Select};
use aurora_instance::scan_cache::extent::UsedPages;
use aurora_node::{Seed, wire};
use aurora_page::{Lsn, ObjectId, PageId};
use aurora_redo::{BlobId, History, PgId};
use aurora_store::NodeFile;
use aurora_volume::remote::work::{Bytes, PinnedLayerList, RequiredState, Work};

use crate::testing::damage;

#[test]
fn damaged_requests_and_results_never_panic_a_decoder() {
    let decode = |bytes: &[u8]| {
        let _ = wire::decode::<Work>(bytes);
        let _ = wire::decode::<ScanRequest>(bytes);
        let _ = wire::decode::<ScanAnswer>(bytes);
        let _ = wire::decode::<Result<PinnedLayerList, String>>(bytes);
    };
    let (at, bytes) = (Lsn(300), Bytes(vec![7; 20]));
    let state = RequiredState {
        epoch: 2,
        groups: vec![(PgId(0), at), (PgId(9), at)],
    };
    let extent = UsedPages {
        extent: 4,
        first: PageId(256),
        bits: u64::MAX,
    };
    let plan = ScanPlan {
        table: ObjectId(5),
        at,
        select: Select::Job(bytes.clone()),
        bounds: [None, Some(vec![1, 2])],
        groups: vec![PgId(0), PgId(9)],
    };
    let extents = Pages::Extents {
        extents: vec![extent; 2],
        having: Some(bytes.clone()),
    };
    for pages in [extents, Pages::Leaves(vec![(PageId(256), true)])] {
        let plan = Some(Box::new(plan.clone()));
        damage(&ScanRequest { plan, pages }, decode);
    }
    let requests = [
        Work::Scan {
            state: state.clone(),
            changed: vec![at; 2],
            request: bytes.clone(),
        },
        Work::Records {
            state: state.clone(),
            range: (Lsn(1), at),
            histories: vec![History::default()],
            max_bytes: 1 << 20,
        },
        Work::Vacate {
            state: state.clone(),
            histories: vec![History::default()],
            floor: at,
        },
        Work::PinLayers { state, pin: 3 },
        Work::Put {
            file: NodeFile::Blob(BlobId(8)),
            offset: 4096,
            bytes,
        },
        Work::Adopt(Seed {
            at,
            layers: [1, 2].into(),
            floor: Lsn(2),
            floor_commit: None,
        }),
    ];
    requests.iter().for_each(|work| damage(work, decode));
    let sealed = PinnedLayerList {
        layers: vec![("layer-1".into(), 4096)],
        blobs: vec![BlobId(8)],
        floor: at,
        floor_commit: None,
    };
    damage(&Ok::<_, String>(sealed), decode);
}
