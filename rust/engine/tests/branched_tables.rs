//! The engine must remember truncations and renames during and after a timeline switch.
//!
//! Otherwise an old handle of a truncated table would read its freed pages, and that of a renamed table would lead to
//! whichever table has the old name now.

use crate::common;

use std::sync::Arc;

use aurora_engine::{Alter, Table};
use aurora_page::{Geometry, Lsn};
use aurora_proto::Volume;
use aurora_redo::History;
use common::{Db, ORIGIN, WINDOW, people};

fn create(db: &Db, name: &str) -> Arc<Table> {
    let made = db.run(|engine| engine.create_table(name, people(), false, db.now()));
    made.unwrap().0
}

/// Switches to a timeline that branches at `at`. `meanwhile` runs after the pool has switched, but before the new
/// branch is visible.
fn branch(db: &Db, at: Lsn, meanwhile: impl FnOnce()) {
    let history = History::new(ORIGIN).branch(at, ORIGIN, WINDOW);
    db.engine
        .rebranch(&Arc::new(history), at, Some(at), at, meanwhile);
}

#[test]
fn truncations_and_renames_survive_a_timeline_switch() {
    let db = Db::new(Geometry::new(1024, 64));
    let (emptied, renamed) = (create(&db, "emptied"), create(&db, "renamed"));
    let truncate = db.run(|engine| engine.truncate_table("emptied", db.now()));
    let other = Alter::Rename { to: "other".into() };
    let rename = db.run(|engine| engine.alter_table("renamed", &other, db.now()));
    let (truncate, rename) = (truncate.unwrap().0, rename.unwrap().0);
    let at = db.volume.vdl();
    let check = || {
        for (handle, now) in [(&emptied, &truncate), (&renamed, &rename)] {
            assert_eq!(db.engine.newer_definition(handle).as_ref(), Some(now));
            assert_eq!(db.engine.definition_at(handle, 0, at).as_ref(), Some(now));
        }
    };
    branch(&db, at, check);
    check();
    assert_eq!(
        db.run(|engine| engine.latest_definition(&renamed)).unwrap(),
        rename
    );
}

#[test]
fn definitions_of_an_abandoned_timeline_are_forgotten() {
    let db = Db::new(Geometry::new(1024, 64));
    let table = create(&db, "t");
    let at = db.volume.vdl();
    let truncate = db.run(|engine| engine.truncate_table("t", db.now()));
    let (left, _) = truncate.unwrap();
    branch(&db, at, || ());
    assert_eq!(db.engine.newer_definition(&table), None);
    assert_eq!(db.engine.definition_at(&table, 0, at), Some(table));
    assert_eq!(db.engine.definition_at(&left, 0, at), None);
}
