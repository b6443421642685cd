"""What keeps a database from being mirrored. Each fault comes with its remedy."""

from __future__ import annotations

from aurora_engine.replication.postgres.catalog import ADMIN, IS_OWN
from aurora_engine.replication.postgres.source import Database, rows

_SLOTS_NEEDED = 2
"""One for the changes, and one for each snapshot."""
_TABLES = f"pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace AND {IS_OWN}"
_NOT_OF_EXTENSION = "NOT IN (SELECT objid FROM pg_depend WHERE deptype = 'e')"

_UNSUPPORTED = {
    "rule": f"""SELECT format('%I of %s', r.rulename, c.oid::regclass) FROM {_TABLES}
        JOIN pg_rewrite r ON r.ev_class = c.oid WHERE r.rulename <> '_RETURN' AND c.oid {_NOT_OF_EXTENSION}""",
    "inheriting table": f"""SELECT DISTINCT c.oid::regclass::text FROM {_TABLES}
        JOIN pg_inherits i ON i.inhrelid = c.oid WHERE NOT c.relispartition""",
    "typed table": f"SELECT c.oid::regclass FROM {_TABLES} WHERE c.reloftype <> 0",
    "foreign table": f"SELECT c.oid::regclass FROM {_TABLES} WHERE c.relkind = 'f'",
    "foreign server": "SELECT srvname FROM pg_foreign_server",
    "event trigger": f"SELECT evtname FROM pg_event_trigger WHERE oid {_NOT_OF_EXTENSION}",
    "large object": "SELECT oid FROM pg_largeobject_metadata ORDER BY 1 LIMIT 3",
    "base type": f"""SELECT t.oid::regtype FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace
        WHERE {IS_OWN} AND t.typtype = 'b' AND t.typcategory <> 'A' AND t.oid {_NOT_OF_EXTENSION}""",
    "operator class": f"""SELECT o.opcname FROM pg_opclass o JOIN pg_namespace n ON n.oid = o.opcnamespace
        WHERE {IS_OWN} AND o.oid {_NOT_OF_EXTENSION}""",
    "text search parser": f"""SELECT p.prsname FROM pg_ts_parser p JOIN pg_namespace n ON n.oid = p.prsnamespace
        WHERE {IS_OWN}""",
}

# The source refuses to update or delete in a published table that has no usable replica identity.
_UNFOLLOWABLE = f"""
    SELECT c.oid, c.oid::regclass, CASE
        WHEN c.relpersistence <> 'p' THEN 'unlogged'
        WHEN NOT pg_has_role(c.relowner, 'USAGE') THEN 'foreign'
        WHEN row_security_active(c.oid) THEN 'secured'
        WHEN NOT has_schema_privilege(c.relowner, n.oid, 'USAGE') THEN 'unreachable'
        WHEN c.relrowsecurity AND c.relforcerowsecurity
            AND c.relowner NOT IN (SELECT oid FROM pg_roles WHERE rolsuper OR rolbypassrls)
            AND c.oid NOT IN (SELECT indrelid FROM pg_index WHERE indisprimary AND indrelid = c.oid
                AND (indisreplident OR c.relreplident <> 'i'))
        THEN 'forced'
        WHEN c.relreplident = 'f' THEN (
            SELECT 'virtual' FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attgenerated = 'v' LIMIT 1)
        WHEN c.oid NOT IN (SELECT indrelid FROM pg_index WHERE indisvalid AND indimmediate
            AND CASE c.relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END AND indrelid = c.oid)
        THEN 'unidentified' END
    FROM {_TABLES} WHERE c.relkind = 'r' AND c.oid {_NOT_OF_EXTENSION}
"""
_TABLE_FAULTS = {
    "unlogged": "is unlogged, so the source does not send its changes; run ALTER TABLE {name} SET LOGGED",
    "foreign": "can be published only by its owner; connect as a member of that role, or as a superuser",
    "secured": "hides rows from this user; give the user BYPASSRLS",
    "unreachable": "is written as its owner, who cannot use its schema; grant that role USAGE on the schema",
    "forced": "is written as its owner, from whom it hides rows; make a primary key its replica identity",
    "virtual": "has a virtual column in its replica identity, so publishing it would make its updates fail; "
    "give it a primary key, and run ALTER TABLE {name} REPLICA IDENTITY DEFAULT",
    "unidentified": "has no replica identity, so publishing it would make its updates and deletes fail; "
    "give it a primary key, or run ALTER TABLE {name} REPLICA IDENTITY FULL",
}


def unsupported(source: Database) -> list[str]:
    """The objects of kinds that do not exist here."""
    return [
        f"{kind} {name} is not supported; drop it at the source"
        for kind, text in _UNSUPPORTED.items()
        for (name,) in rows(source, text)
    ]


def unfollowable(source: Database) -> dict[int, str]:
    """The tables that must not be published, by their OIDs."""
    return {
        int(oid): f"table {name} {_TABLE_FAULTS[fault].format(name=name)}"
        for oid, name, fault in rows(source, _UNFOLLOWABLE)
        if fault
    }


def of_roles(source: Database) -> list[str]:
    """The roles that would gain powers here."""
    return [
        f"role {name} is no superuser at the source, but is one here; rename it there"
        for (name,) in rows(source, f"SELECT rolname FROM pg_roles WHERE rolname = '{ADMIN}' AND NOT rolsuper")
    ]


def of_server(source: Database) -> list[str]:
    """What the server or the user lacks."""
    text = """SELECT current_setting('wal_level'), pg_is_in_recovery(), quote_ident(current_user),
        has_database_privilege(current_database(), 'CREATE'),
        current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots)"""
    level, is_standby, user, may_create, free_slots = rows(source, text)[0]
    faults = {
        f"the source has wal_level = {level}; set it to logical, and restart the source": level != "logical",
        "the source is a standby, where no publication can be created; follow its primary": is_standby == "t",
        f"user {user} cannot create a publication; grant it CREATE on the database": may_create != "t",
        f"the source has room for {free_slots} more replication slots, and {_SLOTS_NEEDED} are needed; "
        "raise max_replication_slots": int(free_slots) < _SLOTS_NEEDED,
    }
    text = f"""SELECT c.oid::regclass FROM {_TABLES} WHERE CASE WHEN c.relkind = 'S'
        THEN NOT (has_sequence_privilege(c.oid, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE')) END"""
    unread = [f"user {user} cannot read sequence {name}; grant it SELECT" for (name,) in rows(source, text)]
    return [fault for fault, holds in faults.items() if holds] + unread + of_roles(source)
