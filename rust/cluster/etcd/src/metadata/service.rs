//! The calls of etcd's gRPC API that [`Etcd`](crate::Etcd) makes.

use std::sync::Arc;
use std::time::Duration;

use etcd_client::proto as pb;
use parking_lot::{Mutex, MutexGuard};
use tonic::codegen::BoxStream;
use tonic::codegen::tokio_stream::StreamExt;
use tonic::{Request, Response, Status, Streaming};

use crate::metadata::keys::Keys;

type Answer<T> = Result<Response<T>, Status>;

/// One lock covers each request, which makes the compare-and-swap atomic.
#[derive(Clone)]
pub(super) struct Service(pub(super) Arc<Mutex<Keys>>);

impl Service {
    fn keys(&self) -> MutexGuard<'_, Keys> {
        let mut keys = self.0.lock();
        keys.expire();
        keys
    }
}

fn unsupported<T>() -> Answer<T> {
    Err(Status::unimplemented(
        "`aurora-engine up` serves only the calls of its own cluster; use etcd for other clients",
    ))
}

/// A key, the revision that it must have, and its new value and lease. No value removes the key.
type Swap = (Vec<u8>, i64, Option<(Vec<u8>, i64)>);

/// The compare-and-swap of one key, if the transaction is one.
fn as_swap(txn: pb::PbTxnRequest) -> Option<Swap> {
    let [compare] = <[_; 1]>::try_from(txn.compare).ok()?;
    let [change] = <[_; 1]>::try_from(txn.success).ok()?;
    let pb::PbTargetUnion::ModRevision(revision) = compare.target_union? else {
        return None;
    };
    let (key, new) = match change.request? {
        pb::PbTxnOpRequest::RequestPut(put) => (put.key, Some((put.value, put.lease))),
        pb::PbTxnOpRequest::RequestDeleteRange(it) if it.range_end.is_empty() => (it.key, None),
        _ => return None,
    };
    let is_equality = compare.result == etcd_client::CompareOp::Equal as i32;
    (is_equality && key == compare.key && txn.failure.is_empty()).then_some((key, revision, new))
}

#[tonic::async_trait]
impl pb::PbKvService for Service {
    type RangeStreamStream = BoxStream<pb::PbRangeStreamResponse>;

    async fn range(&self, request: Request<pb::PbRangeRequest>) -> Answer<pb::PbRangeResponse> {
        let (request, keys) = (request.into_inner(), self.keys());
        let found = keys.range(&request.key, &request.range_end);
        let found = found.map(|(key, value)| pb::PbKeyValue {
            key: key.clone(),
            value: match request.keys_only {
                true => Vec::new(),
                false => value.bytes.clone(),
            },
            mod_revision: value.revision,
            ..Default::default()
        });
        Ok(Response::new(pb::PbRangeResponse {
            kvs: found.collect(),
            ..Default::default()
        }))
    }

    async fn txn(&self, request: Request<pb::PbTxnRequest>) -> Answer<pb::PbTxnResponse> {
        let Some((key, expected, new)) = as_swap(request.into_inner()) else {
            return unsupported();
        };
        let swapped = self.keys().swap(key, expected, new);
        let swapped = swapped
            .map_err(|error| Status::unavailable(format!("it cannot write its file: {error}")))?;
        Ok(Response::new(pb::PbTxnResponse {
            succeeded: swapped.is_some(),
            header: swapped.map(|revision| pb::PbResponseHeader {
                revision,
                ..Default::default()
            }),
            responses: Vec::new(),
        }))
    }

    async fn range_stream(
        &self,
        _: Request<pb::PbRangeRequest>,
    ) -> Answer<Self::RangeStreamStream> {
        unsupported()
    }

    async fn put(&self, _: Request<pb::PbPutRequest>) -> Answer<pb::PbPutResponse> {
        unsupported()
    }

    async fn delete_range(&self, _: Request<pb::PbDeleteRequest>) -> Answer<pb::PbDeleteResponse> {
        unsupported()
    }

    async fn compact(
        &self,
        _: Request<pb::PbCompactionRequest>,
    ) -> Answer<pb::PbCompactionResponse> {
        unsupported()
    }
}

#[tonic::async_trait]
impl pb::PbLeaseService for Service {
    type LeaseKeepAliveStream = BoxStream<pb::PbLeaseKeepAliveResponse>;

    async fn lease_grant(
        &self,
        request: Request<pb::PbLeaseGrantRequest>,
    ) -> Answer<pb::PbLeaseGrantResponse> {
        let ttl = request.into_inner().ttl.max(1);
        Ok(Response::new(pb::PbLeaseGrantResponse {
            id: self.keys().grant(Duration::from_secs(ttl as u64)),
            ttl,
            ..Default::default()
        }))
    }

    async fn lease_revoke(
        &self,
        request: Request<pb::PbLeaseRevokeRequest>,
    ) -> Answer<pb::PbLeaseRevokeResponse> {
        self.keys().revoke(request.into_inner().id);
        Ok(Response::new(Default::default()))
    }

    async fn lease_keep_alive(
        &self,
        requests: Request<Streaming<pb::PbLeaseKeepAliveRequest>>,
    ) -> Answer<Self::LeaseKeepAliveStream> {
        let service = self.clone();
        let renew = move |request: pb::PbLeaseKeepAliveRequest| pb::PbLeaseKeepAliveResponse {
            id: request.id,
            ttl: service
                .keys()
                .renew(request.id)
                .map_or(0, |it| it.as_secs() as i64),
            header: None,
        };
        let answers = requests.into_inner().map(move |it| it.map(&renew));
        Ok(Response::new(Box::pin(answers)))
    }

    async fn lease_time_to_live(
        &self,
        _: Request<pb::PbLeaseTimeToLiveRequest>,
    ) -> Answer<pb::PbLeaseTimeToLiveResponse> {
        unsupported()
    }

    async fn lease_leases(
        &self,
        _: Request<pb::PbLeaseLeasesRequest>,
    ) -> Answer<pb::PbLeaseLeasesResponse> {
        unsupported()
    }
}
