//! The frames between storage nodes and their writer.

use std::sync::Arc;

use aurora_node::wire::{self, Called, Hello, Identity, Report, Request, Response, Size};
use aurora_node::{
    Blob, Caller, DiskUsage, PageRequest, Pages, ReadPoint, Reply, ToInstance, ToNode,
};
use aurora_page::{Lsn, VolumeId};
use aurora_proto::{ClusterId, Job, NodeId};
use aurora_redo::{BlobId, History, PgId};

use super::Target;
use super::redo::samples::sample_batch;
use super::samples::{ID, leaf};

fn requests() -> Vec<Request> {
    let (pg, node, epoch, batch) = (PgId(0), NodeId(1), 3, Arc::new(sample_batch()));
    let history = History::new(VolumeId(1)).branch(Lsn(100), VolumeId(1), 50);
    let job = Job {
        pg,
        from: node,
        to: NodeId(2),
        after: Lsn(1),
        upto: Lsn(9),
        pages: true,
    };
    let point = ReadPoint {
        at: Lsn(9),
        need: Lsn(5),
        epoch,
    };
    let blob = Blob {
        id: BlobId(7),
        pg,
        pages: vec![leaf().to_disk().into()],
    };
    let messages = [
        ToNode::Batch(batch.clone()),
        ToNode::Replicate {
            job,
            batch,
            pages: Pages::default(),
        },
        ToNode::Patch {
            request: PageRequest {
                pg,
                epoch,
                need: Lsn(7),
                pages: (ID, ID),
            },
            pages: Pages::default(),
        },
        ToNode::Release {
            epoch,
            vdl: Lsn(9),
            upto: Lsn(7),
            histories: vec![history.clone()],
        },
        ToNode::Settle {
            epoch,
            round: 3,
            vdl: Lsn(9),
            ends: vec![(pg, Lsn(7))],
        },
        ToNode::Install {
            epoch,
            history: history.into(),
            incarnation: 1,
            recalled: Lsn(4),
            pgs: vec![pg],
        },
        ToNode::PutBlob {
            blob: blob.into(),
            epoch,
        },
        ToNode::Scan {
            read: 1,
            pages: vec![ID],
            point,
        },
    ];
    let to = Identity {
        cluster: ClusterId(77),
        node,
        incarnation: 1,
    };
    let from = Caller::default();
    let messages = messages.map(|message| Request::Message { to, from, message });
    let work = vec![1, 2, 3];
    let call = Request::Call { to, id: 9, work };
    messages.into_iter().chain([call]).collect()
}

fn responses() -> Vec<Response> {
    let page = Ok(Arc::new(leaf()));
    let reply = Reply {
        to: Caller::default(),
        node: NodeId(1),
        incarnation: 1,
        message: ToInstance::Page { read: 1, page },
    };
    let size = Size {
        history_share: Some(0.5),
        disk: Some(DiskUsage {
            device: 1,
            free: Some(1 << 30),
            deltas: vec![(Lsn(1)..=Lsn(300), 4096)],
        }),
        ..Size::default()
    };
    vec![
        Response::Reply(reply),
        Response::Report(Report::default()),
        Response::Report(Report {
            size,
            ..Report::default()
        }),
        Response::Called(9, Called::Done(vec![1, 2, 3])),
    ]
}

pub fn targets() -> Vec<Target> {
    let requests = requests()
        .into_iter()
        .map(|it| wire::encode(&it, Vec::new()));
    let responses = responses()
        .into_iter()
        .map(|it| wire::encode(&it, Vec::new()));
    let samples = requests
        .chain(responses)
        .map(|it| it.expect("a valid frame"));
    let read = |bytes: &[u8]| {
        let _ = (
            wire::decode::<Hello>(bytes),
            wire::decode::<Response>(bytes),
        );
        if let Ok(request) = wire::decode::<Request>(bytes) {
            let again = wire::encode(&request, Vec::new()).expect("a frame that was decoded");
            assert!(wire::decode::<Request>(&again).is_ok());
        }
    };
    // Serde reserves up to 1 MB for each list whose length it is told, and lists are nested.
    vec![Target::new("storage frame", samples.collect(), read).allowed(8 << 20)]
}
