//! Starts the background threads of a cluster. If one cannot be started, the others are stopped.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;

use aurora_backup::LazyRestore;
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::io::watchdog_disk::Caller;
use aurora_os::util::helpers::spawn_named;
use aurora_volume::volume::log_device::Device;

use crate::cluster::Parts;

type Body = Box<dyn FnOnce() + Send>;

/// Starts a cluster's threads. On a failure, stops and joins those already started, so that none writes to the
/// directory after its lock is released.
pub(crate) fn start(parts: &Parts) -> Result<Vec<JoinHandle<()>>> {
    start_all(bodies(parts), spawn_named, || stop(parts))
}

/// The name of a WAL device's thread.
const DEVICE: &str = "aurora-device";

fn of_device(parts: &Parts, device: &Arc<Device>) -> Body {
    let (device, storage) = (device.clone(), parts.storage.clone());
    Box::new(move || Caller::Log.runs(|| device.run(&storage.volume, &storage.stop)))
}

/// Starts a WAL device's thread while the cluster is open.
pub(crate) fn start_device(parts: &Parts, device: &Arc<Device>) -> Result<JoinHandle<()>> {
    spawn_named(DEVICE, of_device(parts, device)).at_path(Path::new(DEVICE))
}

fn bodies(parts: &Parts) -> Vec<(&'static str, Body)> {
    let (log, linker) = (parts.storage.clone(), parts.maintenance.clone());
    let (maintenance, supervisor) = (parts.maintenance.clone(), parts.supervisor.clone());
    let mut bodies: Vec<(&'static str, Body)> = vec![
        (
            "aurora-log",
            Box::new(move || log.volume.run_log_thread(&log.stop)),
        ),
        (
            "aurora-maint",
            Box::new(move || Caller::Background.runs(|| maintenance.maintain())),
        ),
        ("aurora-control", Box::new(move || supervisor.control())),
        (
            "aurora-linker",
            Box::new(move || linker.link_in_background()),
        ),
    ];
    if parts.backups.active().is_some() {
        let backups = parts.backups.clone();
        bodies.push(("aurora-backup", Box::new(move || backups.back_up())));
    }
    if parts.storage.is_restoring() && parts.storage.read_only.is_none() {
        let (storage, backups) = (parts.storage.clone(), parts.backups.clone());
        let fill = move || {
            if let Some(lazy_restore) = &storage.lazy_restore {
                lazy_restore.run(&|| storage.lost_dirs());
                backups.state.wake();
                storage.background.wake();
            }
        };
        bodies.push((LazyRestore::THREAD, Box::new(fill)));
    }
    let devices = parts.volume.devices();
    if devices.len() > 1 {
        for device in devices.iter() {
            device.claim_thread_start();
            bodies.push((DEVICE, of_device(parts, device)));
        }
    }
    bodies
}

/// Sets the stop flag and wakes every thread.
fn stop(parts: &Parts) {
    parts.storage.stop.store(true, Ordering::Release);
    parts.volume.wake_threads();
    parts.storage.background.wake();
    parts.supervisor.control.wake();
    parts.maintenance.linking.rounds.wake();
    parts.backups.state.stop();
    if let Some(lazy_restore) = &parts.storage.lazy_restore {
        lazy_restore.stop();
    }
}

fn start_all(
    bodies: Vec<(&'static str, Body)>,
    spawn: impl Fn(&str, Body) -> io::Result<JoinHandle<()>>,
    stop: impl Fn(),
) -> Result<Vec<JoinHandle<()>>> {
    let mut threads = Vec::with_capacity(bodies.len());
    for (name, body) in bodies {
        match spawn(name, body) {
            Ok(thread) => threads.push(thread),
            Err(source) => {
                stop();
                for thread in threads {
                    // Ignore a thread's panic, which was already printed to standard error.
                    let _ = thread.join();
                }
                return Err(Error::io(Path::new(name), source));
            }
        }
    }
    Ok(threads)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, AtomicUsize};
    use std::time::Duration;

    use super::*;

    #[test]
    fn threads_before_one_that_does_not_start_have_ended() {
        let (stopped, running) = (
            Arc::new(AtomicBool::new(false)),
            Arc::new(AtomicUsize::new(0)),
        );
        let body = || -> Body {
            let (stopped, running) = (stopped.clone(), running.clone());
            running.fetch_add(1, Ordering::AcqRel);
            Box::new(move || {
                while !stopped.load(Ordering::Acquire) {
                    std::thread::sleep(Duration::from_millis(1));
                }
                running.fetch_sub(1, Ordering::AcqRel);
            })
        };
        let bodies = vec![("first", body()), ("second", body()), ("third", body())];
        let spawn = |name: &str, body| match name {
            "third" => Err(io::ErrorKind::WouldBlock.into()),
            _ => std::thread::Builder::new().spawn(body),
        };
        let started = start_all(bodies, spawn, || stopped.store(true, Ordering::Release));
        assert!(matches!(started, Err(Error::Io { path, .. }) if path == Path::new("third")));
        assert_eq!(
            running.load(Ordering::Acquire),
            1,
            "only the third, which never ran"
        );
    }
}
