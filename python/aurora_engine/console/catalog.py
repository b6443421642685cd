"""The definitions of all objects at a point in time, for the preview of a backtrack."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from aurora_engine import _engine

Key = tuple[str, str]
"""The kind and the shown name of an object."""

# These run as admin. So every function has its schema, and every operator has arguments of exactly its types.
# Otherwise a user's function with closer argument types would be called.
_OWN = "n.nspname::text <> 'information_schema' AND n.nspname::text !~ '^pg_'"
_RELATION = "JOIN pg_catalog.pg_class c ON c.oid = {} JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace"
_DATABASES = (
    "SELECT datname, datallowconn, datdba, datacl::text, datconnlimit, datistemplate FROM pg_catalog.pg_database"
)
_SCHEMAS = f"SELECT n.nspname, n.nspowner, n.nspacl::text FROM pg_catalog.pg_namespace n WHERE {_OWN}"
_RELATIONS = (
    "SELECT c.relkind::text, n.nspname, c.relname, c.relowner, c.relacl::text, c.relrowsecurity, "
    "c.relforcerowsecurity, c.reloptions::text, pg_catalog.pg_get_expr(c.relpartbound, c.oid), "
    "pg_catalog.obj_description(c.oid, 'pg_class'), "
    "CASE WHEN c.relkind::text IN ('v', 'm') THEN pg_catalog.pg_get_viewdef(c.oid) END, "
    "s.seqstart, s.seqincrement, s.seqmin, s.seqmax, s.seqcycle "
    "FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace "
    f"LEFT JOIN pg_catalog.pg_sequence s ON s.seqrelid = c.oid WHERE {_OWN}"
)
_KINDS = {"r": "table", "p": "table", "m": "materialized view", "v": "view", "S": "sequence"}
_MEMBERS = {
    "column": (
        "SELECT n.nspname, c.relname, a.attname, pg_catalog.format_type(a.atttypid, a.atttypmod), a.attnotnull, "
        "a.attcollation, a.attidentity::text, a.attgenerated::text, a.attacl::text, "
        "pg_catalog.pg_get_expr(d.adbin, d.adrelid), pg_catalog.col_description(c.oid, a.attnum::int4) "
        f"FROM pg_catalog.pg_attribute a {_RELATION.format('a.attrelid')} "
        "LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum "
        f"WHERE c.relkind::text IN ('r', 'p') AND a.attnum::int4 > 0 AND NOT a.attisdropped AND {_OWN}"
    ),
    "constraint": (
        "SELECT n.nspname, c.relname, k.conname, pg_catalog.pg_get_constraintdef(k.oid), k.convalidated "
        f"FROM pg_catalog.pg_constraint k {_RELATION.format('k.conrelid')} WHERE k.contype::text <> 'n' AND {_OWN}"
    ),
    "index": (
        "SELECT n.nspname, c.relname, x.relname, pg_catalog.pg_get_indexdef(i.indexrelid), i.indisvalid "
        f"FROM pg_catalog.pg_index i {_RELATION.format('i.indrelid')} "
        f"JOIN pg_catalog.pg_class x ON x.oid = i.indexrelid WHERE {_OWN}"
    ),
    "trigger": (
        "SELECT n.nspname, c.relname, t.tgname, pg_catalog.pg_get_triggerdef(t.oid), t.tgenabled::text "
        f"FROM pg_catalog.pg_trigger t {_RELATION.format('t.tgrelid')} WHERE NOT t.tgisinternal AND {_OWN}"
    ),
    "policy": (
        "SELECT schemaname, tablename, policyname, permissive, roles::text, cmd, qual, with_check "
        "FROM pg_catalog.pg_policies"
    ),
}
"""What belongs to a relation. A row has the schema, the relation, the member's name and its definition."""
_TYPE = "JOIN pg_catalog.pg_namespace n ON n.oid = t.typnamespace"
_IN_SCHEMAS = (
    ("routine", (
        "SELECT n.nspname, p.proname, pg_catalog.pg_get_function_arguments(p.oid), p.prorettype, p.prosrc, p.proowner, "
        "p.proacl::text, p.prosecdef, p.provolatile::text, p.proisstrict, p.proconfig::text FROM pg_catalog.pg_proc p "
        f"JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace WHERE {_OWN}"
    )),
    ("type", (
        "SELECT n.nspname, t.typname, t.typowner, t.typacl::text, t.typbasetype, t.typnotnull, t.typdefault "
        f"FROM pg_catalog.pg_type t {_TYPE} WHERE t.typtype::text IN ('d', 'e', 'r') AND {_OWN}"
    )),
    ("type", (
        "SELECT n.nspname, t.typname, e.enumlabel, e.enumsortorder FROM pg_catalog.pg_enum e "
        f"JOIN pg_catalog.pg_type t ON t.oid = e.enumtypid {_TYPE} WHERE {_OWN}"
    )),
    ("type", (
        "SELECT n.nspname, t.typname, k.conname, pg_catalog.pg_get_constraintdef(k.oid) "
        f"FROM pg_catalog.pg_constraint k JOIN pg_catalog.pg_type t ON t.oid = k.contypid {_TYPE} WHERE {_OWN}"
    )),
    ("type", (
        "SELECT n.nspname, c.relname, a.attname, a.atttypid, a.atttypmod FROM pg_catalog.pg_attribute a "
        f"{_RELATION.format('a.attrelid')} WHERE c.relkind::text = 'c' AND NOT a.attisdropped AND {_OWN}"
    )),
)  # fmt: skip
"""A row has the schema, the name and a part of the definition."""
_IN_DATABASES = {
    "extension": "SELECT extname, extversion FROM pg_catalog.pg_extension",
    "default privileges": (
        "SELECT pg_catalog.pg_get_userbyid(defaclrole), defaclnamespace, defaclobjtype::text, defaclacl::text "
        "FROM pg_catalog.pg_default_acl"
    ),
}
_SETTINGS = (
    "SELECT d.datname, s.setrole, s.setconfig::text FROM pg_catalog.pg_db_role_setting s "
    "JOIN pg_catalog.pg_database d ON d.oid = s.setdatabase"
)


@dataclass(frozen=True, slots=True)
class Catalog:
    """What exists at a point in time."""

    tables: set[str] = field(default_factory=set)
    """The stored names of the relations that have rows."""
    objects: dict[Key, set[tuple[Any, ...]]] = field(default_factory=dict)
    """The parts of each object's definition."""
    owners: dict[Key, Key] = field(default_factory=dict)
    """The relation or the database that an object comes and goes with."""

    def add(self, key: Key, definition: list[Any], owner: Key | None = None) -> None:
        """Adds a part of an object's definition."""
        self.objects.setdefault(key, set()).add(tuple(definition))
        if owner is not None:
            self.owners[key] = owner


def catalog_of(view: _engine.View) -> Catalog:
    """Reads the catalogs of all databases that exist in the view. It leaves out the roles, which a backtrack keeps."""
    found = Catalog()
    for database, *definition in view.sql(_DATABASES).to_list():
        found.add(("database", database), definition)
        if database != "template0":
            _read_database(found, view, database)
    for database, *definition in view.sql(_SETTINGS):
        found.add(("database", database), definition)
    return found


def shown(database: str, schema: str, name: str) -> str:
    """Returns the name of an object, without the default database and schema."""
    if database != "aurora":
        return f"{database}.{schema}.{name}"
    return name if schema == "public" else f"{schema}.{name}"


def _read_database(found: Catalog, view: _engine.View, database: str) -> None:
    def rows(query: str) -> list[tuple[Any, ...]]:
        return view._sql_in(database, query).to_list()  # noqa: SLF001 - the database may have been dropped since

    prefix = "" if database == "aurora" else f"{database}."
    for kind, query in {"schema": _SCHEMAS, **_IN_DATABASES}.items():
        for name, *definition in rows(query):
            found.add((kind, f"{prefix}{name}"), definition, ("database", database))
    relations: dict[tuple[str, str], Key] = {}
    for kind, schema, name, *definition in rows(_RELATIONS):
        if kind in _KINDS:
            relations[schema, name] = (_KINDS[kind], shown(database, schema, name))
            found.add(relations[schema, name], definition)
        if kind in "rm":
            found.tables.add(_engine.stored_name(database, schema, name))
    for kind, query in _MEMBERS.items():
        for schema, relation, name, *definition in rows(query):
            found.add(
                (kind, f"{name} on {shown(database, schema, relation)}"), definition, relations.get((schema, relation))
            )
    for kind, query in _IN_SCHEMAS:
        for schema, name, *definition in rows(query):
            found.add((kind, shown(database, schema, name)), definition)
