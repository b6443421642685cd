//! Checks the reader endpoint's choices. The endpoint, which routes read-only connections, must prefer a live replica
//! to the writer, a current replica to a lagging one, and then the fewest connections. Ties take turns.

use aurora_proto::Volume;

use crate::database::client::Client;
use crate::env::net::InstanceId;
use crate::managed::Occurrence;

/// The lag above which the design counts a replica as lagging.
const LAG_US_MAX: i64 = 1_000_000;

/// A replica's lag and load, computed independently of the endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ReplicaLoad {
    /// The lag if it exceeds the limit. `i64::MAX` if the redo that the replica needs was discarded.
    behind_us: Option<i64>,
    connections: usize,
}

/// The checker's state between two choices.
#[derive(Debug, Default)]
pub(crate) struct Choices {
    /// If the last choice was a tie: the instance, the tied replicas and the chosen one.
    tie: Option<(InstanceId, Vec<usize>, usize)>,
}

impl Choices {
    /// Checks the endpoint's choice of the engine at index `chosen`.
    pub(crate) fn check(&mut self, client: &Client, chosen: usize) -> Result<(), String> {
        let (engines, last_tie) = (&client.session.engines, self.tie.take());
        let mut replicas: Vec<usize> = (0..engines.count()).collect();
        replicas.retain(|engine_index| {
            *engine_index != engines.writer() && !engines.at(*engine_index).is_crashed()
        });
        if replicas.is_empty() && chosen == engines.writer() {
            client.count(Occurrence::ReadAtWriter);
            return Ok(());
        }
        if !replicas.contains(&chosen) {
            return Err(format!("no living replica, {:?}", engines.at(chosen)));
        }
        // Skip the check while a replica that fell behind is skipping ahead in the feed. The endpoint then
        // briefly treats the skipped redo as applied, so its lag figure differs from the checker's.
        if replicas
            .iter()
            .any(|engine_index| engines.at(*engine_index).is_rejoining())
        {
            return Ok(());
        }
        let of = |engine_index: usize| replica_load(client, engine_index);
        for other in &replicas {
            compare(client, of(chosen), of(*other))?;
        }
        if replicas.len() > 1
            && replicas
                .iter()
                .all(|engine_index| of(*engine_index) == of(chosen))
        {
            self.tie = Some((client.session.id, replicas, chosen));
            if self.tie == last_tie {
                return Err(format!("equals take no turns, {:?}", engines.at(chosen)));
            }
            client.count(Occurrence::ReaderByRoundRobin);
        }
        Ok(())
    }
}

fn replica_load(client: &Client, engine_index: usize) -> ReplicaLoad {
    let engine = client.session.engines.at(engine_index);
    let first_invisible = client.session.volume.commit_after(engine.readable());
    let durable = first_invisible.filter(|(last, _)| *last <= client.session.volume.vdl());
    let lag_us = durable.map(|(_, time_us)| client.now_us() - time_us);
    let lag_us = if engine.link().has_gap() {
        Some(i64::MAX)
    } else {
        lag_us
    };
    ReplicaLoad {
        behind_us: lag_us.filter(|lag_us| *lag_us > LAG_US_MAX),
        connections: engine.connections.get(),
    }
}

fn compare(client: &Client, chosen: ReplicaLoad, other: ReplicaLoad) -> Result<(), String> {
    if chosen.behind_us < other.behind_us {
        client.count(Occurrence::ReaderByLag);
    } else if chosen.behind_us > other.behind_us {
        return Err(format!("one that lags, {chosen:?} before {other:?}"));
    } else if chosen.connections > other.connections {
        return Err(format!("a busier one, {chosen:?} before {other:?}"));
    } else if chosen.connections < other.connections {
        client.count(Occurrence::ReaderByConnections);
    }
    Ok(())
}
