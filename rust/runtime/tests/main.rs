//! The tests of this layer as one program: each file beside this one is a module of it.
//! `cargo test -p aurora-runtime --test main backtrack::` runs those of one file.

mod common;
#[path = "common/gated.rs"]
mod gated;
#[path = "common/objects.rs"]
mod objects;
#[path = "common/versions.rs"]
mod versions;

mod backtrack;
mod backup;
mod backup_away;
mod backup_put_back;
mod backup_random;
mod clone;
mod clone_below_floor;
mod copied_home;
mod crash_in_doubt;
mod damage;
mod devices;
mod diskfull;
mod diskfull_backup;
mod dropped;
mod events;
mod failover;
mod faults;
mod forward_crash;
mod geometry;
mod grown_after_flush;
mod growth;
mod idle_after_flush;
mod load_failover;
mod load_losses;
mod making;
mod names_are_synced;
mod nodes;
mod prefetch;
mod read_only_sends_nothing;
mod rebuild;
mod rebuilt_then_reopened;
mod removed_while_open;
mod reopen;
mod repair_meets_faults;
mod repair_yields;
mod replaced_then_branched;
mod replica;
mod restore;
mod restore_at_once;
mod restore_at_once_random;
mod restore_slower_than_deletion;
mod room;
mod roster;
mod scan;
mod shrink;
mod silent;
mod snapshot_missed_by_backup;
mod tails;
mod threads;
mod volume_full;
mod window;
