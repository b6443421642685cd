//! Starts failovers: planned, forced, and after a crash of the writer's engine. [`WriterFailover`] has the procedure.

use aurora_control::choose;
use aurora_engine::{InstanceSet, OldWriter, WriterFailover};
use aurora_proto::Volume;

use crate::database::client::Client;

/// How long a planned failover waits for the target replica to catch up. After that it is cancelled, leaving the writer
/// untouched.
const CATCH_UP_US: u64 = 2_000_000;

/// Triggers random failovers and replica restarts for as long as the instance lives.
pub(crate) async fn switch_writers(client: Client) {
    loop {
        client.pause(300_000, 5_000_000).await;
        if !client.session.alive.get() || client.ending() {
            return;
        }
        let wrong = match client.below(10) {
            0..8 => switch_writer(&client).await,
            _ => restart_replica(&client),
        };
        if let Err(what) = wrong {
            return client.fail(format!("failover: {}: {what}", client.session.id));
        }
    }
}

/// Gives the replicas random tiers, and chooses the one to promote by the production rule.
fn target(client: &Client) -> Option<usize> {
    let engines = &client.session.engines;
    for replica in engines.replicas() {
        replica.rank.set((client.below(2) as u8, 0));
    }
    engines.index_of(&choose(&engines.candidates())?.name)
}

/// Runs one random failover, planned or forced. Sometimes the writer crashes first, and sometimes it is restarted
/// instead of replaced by a replica.
async fn switch_writer(client: &Client) -> Result<(), String> {
    let (engines, is_forced) = (&client.session.engines, client.chance(375));
    let old = engines.at(engines.writer());
    if client.chance(if is_forced { 500 } else { 150 }) {
        client.note(format_args!("{old:?} crashes"));
        old.crash();
        client.pause(20_000, 800_000).await;
    }
    let engine_index = target(client).filter(|_| !client.chance(100));
    if let Some(engine_index) = engine_index.filter(|_| !is_forced) {
        let (target_lsn, begun) = (client.session.volume.vdl(), client.context.now_us.get());
        while engines.at(engine_index).readable() < target_lsn && !old.is_crashed() {
            client.sleep(2_000).await;
            if !client.session.alive.get() || client.context.now_us.get() - begun > CATCH_UP_US {
                return Ok(());
            }
        }
    }
    match client.session.alive.get() {
        true => fail_over(client, engine_index, is_forced).await,
        false => Ok(()),
    }
}

/// Promotes the engine at `engine_index`. With `None`, restarts the writer.
pub(crate) async fn fail_over(
    client: &Client,
    engine_index: Option<usize>,
    is_forced: bool,
) -> Result<(), String> {
    let (engines, old_seat) = (&*client.session.engines, client.session.engines.writer());
    let (old, target) = (
        engines.at(old_seat),
        engine_index.map(|engine_index| engines.at(engine_index)),
    );
    // If storage does not answer, the failover can be cancelled only while the old writer is healthy.
    let must_complete = is_forced || old.is_crashed();
    let succession = WriterFailover::begin(old.clone(), target, is_forced);
    let durable = loop {
        let durable = client.durable(succession.last_assigned_lsn()).await;
        if durable.is_ok() || !must_complete || !client.session.alive.get() {
            break durable.or(Err(None));
        }
    };
    let newest = client.session.volume.last_assigned_lsn();
    if newest > succession.last_assigned_lsn() {
        return Err(format!(
            "{old:?} has written up to {newest} after it retired"
        ));
    }
    let finished = succession.finish(engines, durable, |target, fate| {
        client.note(format_args!("{target:?} replaces {old:?}: {fate:?}"));
        engines.set_writer(engines.engine_index(&target));
    });
    match finished {
        Ok(((), OldWriter::Dropped)) if engine_index.is_some() => {
            engines.add_follower(Some(old_seat)).map(drop)
        }
        Ok(_) | Err(None) => Ok(()),
        Err(Some(wrong)) => Err(wrong),
    }
}

/// Crashes a random replica and restarts it.
fn restart_replica(client: &Client) -> Result<(), String> {
    let engines = &client.session.engines;
    let engine_index = client.below(engines.count() as u64) as usize;
    if engine_index == engines.writer() {
        return Ok(());
    }
    client.note(format_args!("{:?} is restarted", engines.at(engine_index)));
    engines.at(engine_index).crash();
    engines.add_follower(Some(engine_index)).map(drop)
}
