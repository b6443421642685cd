"""Reads a database's schema from its catalog.

It reads the source and the mirror alike. The search path is empty, so every name comes with its schema.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from aurora_engine.replication.postgres.parts import Column, NotNullNames, Owner, Part, Schema, Stage, Table, short_hash
from aurora_engine.replication.postgres.source import Database, is_this_engine, literal, quoted, rows

_FENCE_NAME = "'^aurora_[0-9a-f]{16}$'"
IS_OWN = f"n.nspname !~ '^pg_' AND n.nspname <> 'information_schema' AND n.nspname !~ {_FENCE_NAME}"
"""The condition that the schema ``n`` is no part of the system, nor of a promotion's fence."""
_FIRST_OID = 16384
ADMIN = "admin"
"""The built-in superuser. It stands for the source's role of that name."""
NOT_NULL_NAMES = "names of NOT NULL constraints"
"""The key of the part that changes with any of them."""
_ICU_LOCALE = "coalesce(to_jsonb({0}) ->> '{1}locale', to_jsonb({0}) ->> '{1}iculocale')"
"""Version 17 has renamed the column."""


def _not_in_extension(catalog: str, oid: str, kinds: str = "'e'") -> str:
    members = f"SELECT objid FROM pg_depend WHERE classid = '{catalog}'::regclass AND deptype IN ({kinds})"
    return f"{oid} NOT IN ({members})"


RELATIONS = f"pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace AND {IS_OWN} AND " + _not_in_extension(
    "pg_class", "c.oid"
)
_TYPES = f"pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace AND {IS_OWN} AND " + _not_in_extension(
    "pg_type", "t.oid"
)
# A range type brings its own functions and casts.
_ROUTINES = f"pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace AND {IS_OWN} AND " + _not_in_extension(
    "pg_proc", "p.oid", "'e', 'i'"
)
_COLUMNS = f"{RELATIONS} JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped"
_IS_NOT_NULL_OF_COLUMN = "o.contype = 'n' AND o.conrelid = c.oid AND o.conkey[1] = a.attnum"
_OWNER = "pg_get_userbyid(c.relowner), n.nspname"
"""The fields of the ``Owner`` of the relation ``c``."""
_COLUMN_TYPE = """format_type(a.atttypid, a.atttypmod) || CASE
    WHEN a.attcollation <> (SELECT typcollation FROM pg_type WHERE oid = a.atttypid)
    THEN ' COLLATE ' || a.attcollation::regcollation ELSE '' END"""
_SEQUENCE_OPTIONS = """format('INCREMENT BY %s MINVALUE %s MAXVALUE %s START WITH %s CACHE %s %s', s.seqincrement,
    s.seqmin, s.seqmax, s.seqstart, s.seqcache, CASE WHEN s.seqcycle THEN 'CYCLE' ELSE 'NO CYCLE' END)"""


def read(database: Database) -> Schema:
    """Reads the schema. The caller gives its queries one snapshot."""
    tables, names = _tables(database), not_null_names(database)
    parts = [
        *_roles(database),
        *_containers(database),
        *_types(database),
        *_sequences(database),
        *_routines(database),
        *_text_search(database),
        *(table.part() for table in tables.values()),
        *_column_parts(database),
        # A primary key or a partition's parent may bring such a constraint, so its name is set afterwards.
        Part(NOT_NULL_NAMES, [], None, Stage.BEFORE_ROWS, oid=short_hash(sorted(names.items()))),
        *_limits(database),
        *_partitions(database),
        *_views(database),
        *_table_parts(database),
        *_comments(database),
        *_rights(database),
        *_settings(database),
    ]
    return Schema({part.key: part for part in parts}, {table.key: table for table in tables.values()}, names)


LOCALE = f"""SELECT datlocprovider::text, datcollate, datctype, coalesce({_ICU_LOCALE.format("d", "dat")}, '')
    FROM pg_database d WHERE datname = current_database()"""
"""The query for the arguments of ``locale_options``."""


def locale_options(provider: str, collate: str, ctype: str, locale: str) -> str:
    """The options of ``CREATE DATABASE`` that make one treat text as another does. The default sorts by code point."""
    if provider == "i":
        return f"LOCALE_PROVIDER icu ICU_LOCALE {literal(locale)}"
    if provider == "b" or {collate.partition(".")[0], ctype.partition(".")[0]} <= {"C", "POSIX"}:
        return ""
    return f"LC_COLLATE {literal(collate)} LC_CTYPE {literal(ctype)}"


def _tables(database: Database) -> dict[str, Table]:
    text = f"""SELECT c.oid, n.nspname, c.relname, pg_get_partkeydef(c.oid), c.relispartition, c.relfilenode,
            pg_get_userbyid(c.relowner)
        FROM {RELATIONS} WHERE c.relkind IN ('r', 'p') ORDER BY c.oid"""
    tables = {
        oid: Table(int(oid), schema, name, key, is_partition == "t", file, Owner(owner, schema))
        for oid, schema, name, key, is_partition, file, owner in rows(database, text)
    }
    # In this engine, a new column can get the attnum of a dropped one, and ALTER COLUMN need not change xmin.
    marks = "aurora_column_id(c.oid, a.attname), c.relfilenode" if is_this_engine(database) else "a.attnum, a.xmin"
    text = f"""SELECT c.oid, a.attname, {marks}, {_COLUMN_TYPE}, a.attgenerated,
            pg_get_expr(d.adbin, d.adrelid), a.atthasmissing, (a.attmissingval::text::text[])[1]
        FROM {_COLUMNS} LEFT JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum
            AND a.attgenerated IN ('s', 'v')
        WHERE c.relkind IN ('r', 'p') ORDER BY c.oid, a.attnum"""
    for oid, name, number, version, kind, generated, expression, has_older, older in rows(database, text):
        storage = {"s": "STORED", "v": "VIRTUAL"}.get(generated)
        definition = f"{kind} GENERATED ALWAYS AS ({expression}) {storage}" if storage else kind
        tables[oid].columns[name] = Column(int(number), definition, bool(storage), older if has_older == "t" else None)
        tables[oid].column_versions.append(version)
    text = "SELECT conrelid, conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'p'"
    for oid, name, definition in rows(database, text):
        if oid in tables:
            tables[oid].primary_key = f"CONSTRAINT {quoted(name)} {definition}"
    return tables


def _roles(database: Database) -> Iterator[Part]:
    """Nobody can log in as one of these, because the source does not show its passwords."""
    text = f"""SELECT rolname, rolsuper, rolbypassrls, rolinherit FROM pg_roles
        WHERE rolname !~ '^pg_' AND rolname NOT IN ('{ADMIN}', 'aurora_read_past') ORDER BY 1"""
    for name, *flags in rows(database, text):
        words = zip(("SUPERUSER", "BYPASSRLS", "INHERIT"), flags, strict=True)
        role = f"ROLE {quoted(name)} " + " ".join(word if flag == "t" else f"NO{word}" for word, flag in words)
        yield Part(f"role {name}", [f"CREATE {role}"], None, Stage.BEFORE_ROWS, [f"ALTER {role}"])
    text = f"""SELECT g.rolname, r.rolname, bool_or(m.admin_option),
            bool_or((to_jsonb(m) ->> 'inherit_option')::bool), bool_or((to_jsonb(m) ->> 'set_option')::bool)
        FROM pg_auth_members m JOIN pg_roles g ON g.oid = m.roleid JOIN pg_roles r ON r.oid = m.member
        WHERE r.rolname !~ '^pg_' AND '{ADMIN}' NOT IN (g.rolname, r.rolname) GROUP BY 1, 2 ORDER BY 1, 2"""
    for group, member, *flags in rows(database, text):
        words = zip(("ADMIN", "INHERIT", "SET"), flags, strict=True)
        options = ", ".join(f"{word} {flag == 't'}" for word, flag in words if flag)
        grant = f"GRANT {quoted(group)} TO {quoted(member)} WITH {options}"
        yield Part(f"membership of {member} in {group}", [grant], f"REVOKE {quoted(group)} FROM {quoted(member)}")


def _early(kind: str, name: str, definition: str, *, alter: list[str] | None = None) -> Part:
    """A part that a table may need."""
    create, drop = f"CREATE {kind} {name} {definition}", f"DROP {kind} IF EXISTS {name} CASCADE"
    return Part(f"{kind.lower()} {name}", [create], drop, Stage.BEFORE_ROWS, alter)


def _options(**given: str) -> str:
    """The options that have a value. The catalog shows a function or an operator that is absent as ``-`` or ``0``."""
    return ", ".join(f"{name} = {text}" for name, text in given.items() if text not in ("", "-", "0"))


def _containers(database: Database) -> Iterator[Part]:
    text = f"SELECT n.nspname FROM pg_namespace n WHERE {IS_OWN} AND {_not_in_extension('pg_namespace', 'n.oid')}"
    for (name,) in rows(database, f"{text} ORDER BY 1"):
        create, drop = f"CREATE SCHEMA IF NOT EXISTS {quoted(name)}", f"DROP SCHEMA IF EXISTS {quoted(name)} CASCADE"
        yield Part(f"schema {name}", [create], None if name == "public" else drop, Stage.BEFORE_ROWS)
    text = """SELECT quote_ident(e.extname), n.nspname FROM pg_extension e JOIN pg_namespace n ON n.oid = e.extnamespace
        WHERE e.extname <> 'plpgsql' ORDER BY e.oid"""
    for name, schema in rows(database, text):
        yield _early("EXTENSION", name, f"WITH SCHEMA {quoted(schema)}")
    text = f"""SELECT c.oid::regcollation, c.collprovider, c.collisdeterministic, c.collcollate, c.collctype,
            {_ICU_LOCALE.format("c", "coll")}, to_jsonb(c) ->> 'collicurules'
        FROM pg_collation c JOIN pg_namespace n ON n.oid = c.collnamespace WHERE {IS_OWN} ORDER BY c.oid"""
    for name, provider, is_deterministic, collate, ctype, locale, rules in rows(database, text):
        texts = {"lc_collate": collate, "lc_ctype": ctype, "locale": locale, "rules": rules}
        options = _options(
            provider={"i": "icu", "c": "libc", "b": "builtin"}[provider],
            deterministic=str(is_deterministic == "t"),
            **{option: text and literal(text) for option, text in texts.items()},
        )
        yield _early("COLLATION", name, f"({options})")


def _grouped(database: Database, text: str) -> dict[str, list[str]]:
    """The values of a query's second column, by those of its first."""
    groups: dict[str, list[str]] = defaultdict(list)
    for key, item in database.query(text):
        groups[key or ""].extend(() if item is None else (item,))
    return groups


def _types(database: Database) -> Iterator[Part]:
    text = f"""SELECT t.oid::regtype, e.enumlabel FROM {_TYPES} LEFT JOIN pg_enum e ON e.enumtypid = t.oid
        WHERE t.typtype = 'e' ORDER BY t.oid, e.enumsortorder"""
    for name, labels in _grouped(database, text).items():
        texts = list(map(literal, labels))
        # From the last to the first, so that each label's successor exists.
        places = zip(texts, ["", *(f"BEFORE {text}" for text in texts[:0:-1])][::-1], strict=False)
        alter = [f"ALTER TYPE {name} ADD VALUE IF NOT EXISTS {text} {place}" for text, place in places][::-1]
        part = _early("TYPE", name, f"AS ENUM ({', '.join(texts)})")
        yield Part(part.key, part.create, part.drop, part.stage, alter, labels=tuple(labels))
    text = f"""SELECT t.oid::regtype, format_type(t.typbasetype, t.typtypmod),
            CASE WHEN t.typcollation <> b.typcollation THEN ' COLLATE ' || t.typcollation::regcollation END,
            t.typnotnull, coalesce(pg_get_expr(t.typdefaultbin, 0), quote_literal(t.typdefault)),
            (SELECT quote_ident(conname) FROM pg_constraint WHERE contypid = t.oid AND contype = 'n')
        FROM {_TYPES} JOIN pg_type b ON b.oid = t.typbasetype WHERE t.typtype = 'd' ORDER BY t.oid"""
    for name, base, collation, is_not_null, default, constraint in rows(database, text):
        yield _early("DOMAIN", name, f"AS {base}{collation}")
        domain = f"ALTER DOMAIN {name}"
        if default:
            yield Part(f"default of domain {name}", [f"{domain} SET DEFAULT {default}"], f"{domain} DROP DEFAULT")
        if is_not_null == "t":
            create = f"{domain} {f'ADD CONSTRAINT {constraint}' if constraint else 'SET'} NOT NULL"
            yield Part(f"NOT NULL of domain {name}", [create], f"{domain} DROP NOT NULL", limits_rows=True)
    text = f"""SELECT c.reltype::regtype, quote_ident(a.attname) || ' ' || {_COLUMN_TYPE}
        FROM {RELATIONS} AND {_not_in_extension("pg_type", "c.reltype")}
            LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
        WHERE c.relkind = 'c' ORDER BY c.oid, a.attnum"""
    for name, fields in _grouped(database, text).items():
        yield _early("TYPE", name, f"AS ({', '.join(fields)})")
    text = f"""SELECT t.oid::regtype, r.rngsubtype::regtype, r.rngmultitypid::regtype, r.rngsubdiff, r.rngcanonical,
            CASE WHEN r.rngcollation <> b.typcollation THEN r.rngcollation::regcollation::text END,
            (SELECT opcname FROM pg_opclass WHERE oid = r.rngsubopc AND NOT opcdefault)
        FROM {_TYPES} JOIN pg_range r ON r.rngtypid = t.oid JOIN pg_type b ON b.oid = r.rngsubtype ORDER BY t.oid"""
    for name, *values in rows(database, text):
        names = ("subtype", "multirange_type_name", "subtype_diff", "canonical", "collation", "subtype_opclass")
        yield _early("TYPE", name, f"AS RANGE ({_options(**dict(zip(names, values, strict=True)))})")


def _sequences(database: Database) -> Iterator[Part]:
    text = f"""SELECT c.oid::regclass, s.seqtypid::regtype, {_SEQUENCE_OPTIONS}, d.deptype, d.refobjid::regclass,
            quote_ident(a.attname), a.attidentity, {_OWNER}
        FROM {RELATIONS} JOIN pg_sequence s ON s.seqrelid = c.oid
            LEFT JOIN pg_depend d ON d.objid = c.oid AND d.classid = 'pg_class'::regclass
                AND d.refclassid = 'pg_class'::regclass AND d.deptype IN ('a', 'i')
            LEFT JOIN pg_attribute a ON a.attrelid = d.refobjid AND a.attnum = d.refobjsubid
        ORDER BY c.oid"""
    for name, kind, options, link, table, column, identity, *owner in rows(database, text):
        if link == "i":
            alter, when = f"ALTER TABLE {table} ALTER {column}", "ALWAYS" if identity == "a" else "BY DEFAULT"
            add = f"{alter} ADD GENERATED {when} AS IDENTITY (SEQUENCE NAME {name} {options})"
            key, drop = f"identity of {table}.{column}", f"{alter} DROP IDENTITY IF EXISTS"
            yield Part(key, [add], drop, Stage.BEFORE_ROWS, runs_as=Owner(*owner))
            continue
        yield _early("SEQUENCE", name, f"AS {kind} {options}", alter=[f"ALTER SEQUENCE {name} AS {kind} {options}"])
        if link:
            owned = f"ALTER SEQUENCE IF EXISTS {name} OWNED BY"
            yield Part(f"column of sequence {name}", [f"{owned} {table}.{column}"], f"{owned} NONE", Stage.BEFORE_ROWS)


def _routines(database: Database) -> Iterator[Part]:
    text = f"SELECT p.oid::regprocedure, pg_get_functiondef(p.oid) FROM {_ROUTINES} WHERE p.prokind <> 'a'"
    for name, create in rows(database, f"{text} ORDER BY p.oid"):
        yield Part(f"routine {name}", [create], f"DROP ROUTINE IF EXISTS {name} CASCADE", Stage.BEFORE_ROWS, [create])
    text = f"""SELECT format('%I.%I', n.nspname, p.proname), pg_get_function_arguments(p.oid), a.aggfinalextra,
            a.aggtransfn::oid::regprocedure, a.aggtranstype::regtype, a.aggfinalfn::oid::regprocedure,
            a.aggcombinefn::oid::regprocedure, quote_literal(a.agginitval)
        FROM {_ROUTINES} JOIN pg_aggregate a ON a.aggfnoid = p.oid ORDER BY p.oid"""
    for name, arguments, has_extra, step, kind, final, combine, first in rows(database, text):
        functions = {"sfunc": step, "finalfunc": final, "combinefunc": combine}
        options = _options(**{option: _without_arguments(of) for option, of in functions.items()})
        options += f", {_options(stype=kind, initcond=first)}{', finalfunc_extra' if has_extra == 't' else ''}"
        yield _early("AGGREGATE", f"{name}({arguments or '*'})", f"({options})")
    text = f"""SELECT quote_ident(n.nspname) || '.' || o.oprname, o.oprleft::regtype, o.oprright::regtype,
            o.oprcode::oid::regprocedure
        FROM pg_operator o JOIN pg_namespace n ON n.oid = o.oprnamespace
        WHERE {IS_OWN} AND o.oprcode::oid <> 0 AND {_not_in_extension("pg_operator", "o.oid")} ORDER BY o.oid"""
    for name, left, right, function in rows(database, text):
        options = _options(function=_without_arguments(function), leftarg=left, rightarg=right)
        whole = f"{name} ({'NONE' if left == '-' else left}, {right})"
        drop = f"DROP OPERATOR IF EXISTS {whole} CASCADE"
        yield Part(f"operator {whole}", [f"CREATE OPERATOR {name} ({options})"], drop, Stage.BEFORE_ROWS)
    text = f"""SELECT castsource::regtype, casttarget::regtype, castmethod, castfunc::regprocedure, castcontext
        FROM pg_cast WHERE oid >= {_FIRST_OID} AND {_not_in_extension("pg_cast", "oid", "'e', 'i'")} ORDER BY oid"""
    for source, target, method, function, context in rows(database, text):
        way = {"f": f"WITH FUNCTION {function}", "i": "WITH INOUT", "b": "WITHOUT FUNCTION"}[method]
        when = {"a": " AS ASSIGNMENT", "i": " AS IMPLICIT"}.get(context, "")
        yield _early("CAST", f"({source} AS {target})", way + when)


def _without_arguments(function: str) -> str:
    return function.rpartition("(")[0]


def _text_search(database: Database) -> Iterator[Part]:
    text = f"""SELECT d.oid::regdictionary, format('%I.%I', m.nspname, t.tmplname), d.dictinitoption
        FROM pg_ts_dict d JOIN pg_namespace n ON n.oid = d.dictnamespace
            JOIN pg_ts_template t ON t.oid = d.dicttemplate JOIN pg_namespace m ON m.oid = t.tmplnamespace
        WHERE {IS_OWN} AND {_not_in_extension("pg_ts_dict", "d.oid")} ORDER BY d.oid"""
    for name, template, options in rows(database, text):
        yield _early("TEXT SEARCH DICTIONARY", name, f"(template = {template}{options and f', {options}'})")
    own = f"pg_ts_config c JOIN pg_namespace n ON n.oid = c.cfgnamespace AND {IS_OWN}"
    text = f"""SELECT c.oid::regconfig,
            t.alias || ' WITH ' || string_agg(m.mapdict::regdictionary::text, ', ' ORDER BY m.mapseqno)
        FROM {own} LEFT JOIN pg_ts_config_map m ON m.mapcfg = c.oid
            LEFT JOIN ts_token_type('default') t ON t.tokid = m.maptokentype
        WHERE {_not_in_extension("pg_ts_config", "c.oid")} GROUP BY c.oid, t.alias ORDER BY c.oid, t.alias"""
    for name, mappings in _grouped(database, text).items():
        part = _early("TEXT SEARCH CONFIGURATION", name, '(parser = pg_catalog."default")')
        part.create.extend(f"ALTER TEXT SEARCH CONFIGURATION {name} ADD MAPPING FOR {of}" for of in mappings)
        yield part


def not_null_names(database: Database) -> NotNullNames:
    """Reads the names of the tables' NOT NULL constraints. They have some from version 18 on."""
    text = f"""SELECT c.oid::regclass, a.attname, c.relkind, o.conname
        FROM {_COLUMNS} JOIN pg_constraint o ON {_IS_NOT_NULL_OF_COLUMN} WHERE c.relkind IN ('r', 'p')"""
    return {(table, column, kind == "p"): name for table, column, kind, name in rows(database, text)}


def _column_parts(database: Database) -> Iterator[Part]:
    text = f"""SELECT n.nspname, c.relname, a.attname, a.attnotnull, o.convalidated, pg_get_expr(d.adbin, d.adrelid)
        FROM {_COLUMNS} LEFT JOIN pg_constraint o ON {_IS_NOT_NULL_OF_COLUMN}
            LEFT JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum AND a.attgenerated NOT IN ('s', 'v')
        WHERE c.relkind IN ('r', 'p', 'v') AND (a.attnotnull OR d.oid IS NOT NULL) ORDER BY c.oid, a.attnum"""
    for schema, table, column, is_not_null, is_valid, default in rows(database, text):
        if is_not_null == "t":
            key, alter = f"NOT NULL of {schema}.{table}.{column}", f"{quoted(schema, table)} ALTER {quoted(column)}"
            create, drop = f"ALTER TABLE {alter} SET NOT NULL", f"ALTER TABLE IF EXISTS {alter} DROP NOT NULL"
            if is_valid == "f":
                create = f"ALTER TABLE {quoted(schema, table)} ADD NOT NULL {quoted(column)} NOT VALID"
            yield Part(
                key, [create], drop, Stage.AFTER_ROWS if is_valid == "f" else Stage.BEFORE_ROWS, limits_rows=True
            )
        if default:
            yield default_part((schema, table), column, default)


def default_part(table: tuple[str, str], column: str, expression: str) -> Part:
    """The default of a column."""
    alter = f"ALTER TABLE IF EXISTS ONLY {quoted(*table)} ALTER {quoted(column)}"
    create = f"{alter.replace('IF EXISTS ', '', 1)} SET DEFAULT {expression}"
    return Part(f"default of {'.'.join(table)}.{column}", [create], f"{alter} DROP DEFAULT", Stage.BEFORE_ROWS)


def _limits(database: Database) -> Iterator[Part]:
    """A partition gets its own indexes and checks, before those of its parent, which then adopt them."""
    order = "c.relkind = 'p', (SELECT count(*) FROM pg_partition_ancestors(c.oid)) DESC"
    text = f"""SELECT i.indexrelid, i.indexrelid::regclass, pg_get_indexdef(i.indexrelid), i.indisunique, {_OWNER}
        FROM {RELATIONS} JOIN pg_index i ON i.indrelid = c.oid
        WHERE (i.indisvalid OR c.relkind = 'p') AND i.indexrelid NOT IN (
            SELECT conindid FROM pg_constraint WHERE contype IN ('p', 'u', 'x'))
        ORDER BY {order}, i.indexrelid"""
    for oid, name, definition, is_unique, *owner in rows(database, text):
        create, drop = definition.replace(" ON ONLY ", " ON ", 1), f"DROP INDEX IF EXISTS {name} CASCADE"
        lasting = oid if is_unique == "t" else ""
        yield Part(f"index {name}", [create], drop, limits_rows=True, oid=lasting, runs_as=Owner(*owner))
    text = f"""SELECT o.oid, 'TABLE', c.oid::regclass::text, quote_ident(o.conname), pg_get_constraintdef(o.oid),
            o.contype, {_OWNER}
        FROM {RELATIONS} JOIN pg_constraint o ON o.conrelid = c.oid
        WHERE o.contype IN ('u', 'x', 'c') OR o.contype = 'f' AND o.conparentid = 0
        ORDER BY o.contype = 'f', {order}, o.oid"""
    of_domains = f"""SELECT o.oid, 'DOMAIN', t.oid::regtype::text, quote_ident(o.conname), pg_get_constraintdef(o.oid),
            o.contype, pg_get_userbyid(t.typowner), n.nspname
        FROM {_TYPES} JOIN pg_constraint o ON o.contypid = t.oid WHERE o.contype = 'c' ORDER BY o.oid"""
    for oid, kind, on, name, definition, letter, *owner in rows(database, text) + rows(database, of_domains):
        create = f"ALTER {kind} {on} ADD CONSTRAINT {name} {definition}"
        drop = f"ALTER {kind} {on} DROP CONSTRAINT IF EXISTS {name} CASCADE"
        # A foreign key has no code, and its owner may have lost the right to create it.
        runs_as = None if letter == "f" else Owner(*owner)
        yield Part(f"constraint {name} of {on}", [create], drop, limits_rows=True, oid=oid, runs_as=runs_as)


def _partitions(database: Database) -> Iterator[Part]:
    text = f"""SELECT c.oid::regclass, i.inhparent::regclass, pg_get_expr(c.relpartbound, c.oid),
            pg_get_userbyid(p.relowner), n.nspname
        FROM {RELATIONS} JOIN pg_inherits i ON i.inhrelid = c.oid JOIN pg_class p ON p.oid = i.inhparent
        WHERE c.relispartition AND c.relkind IN ('r', 'p')
        ORDER BY pg_get_expr(c.relpartbound, c.oid) = 'DEFAULT', c.oid"""
    for name, parent, bound, *owner in rows(database, text):
        attach, detach = f"ALTER TABLE {parent} ATTACH PARTITION", f"ALTER TABLE {parent} DETACH PARTITION"
        create, drop = [f"{attach} {name} {bound}"], f"{detach} {name}"
        yield Part(f"partition {name}", create, drop, limits_rows=True, runs_as=Owner(*owner))


def _views(database: Database) -> Iterator[Part]:
    text = f"""SELECT c.oid::regclass, c.relkind, pg_get_viewdef(c.oid), array_to_string(c.reloptions, ', '),
            c.relispopulated, {_OWNER}
        FROM {RELATIONS} WHERE c.relkind IN ('v', 'm') ORDER BY c.oid"""
    for name, kind, definition, options, is_populated, *owner in rows(database, text):
        query = definition.rstrip().removesuffix(";")
        if kind == "v":
            create = f"CREATE VIEW {name}{options and f' WITH ({options})'} AS {query}"
            yield Part(f"view {name}", [create], f"DROP VIEW IF EXISTS {name} CASCADE")
        else:
            create = f"CREATE MATERIALIZED VIEW {name} AS {query} WITH NO DATA"
            yield Part(f"materialized view {name}", [create], f"DROP MATERIALIZED VIEW IF EXISTS {name} CASCADE")
            if is_populated == "t":
                refresh = f"REFRESH MATERIALIZED VIEW {name}"
                key = f"rows of materialized view {name}"
                yield Part(key, [refresh], f"{refresh} WITH NO DATA", runs_as=Owner(*owner))


def _table_parts(database: Database) -> Iterator[Part]:
    text = f"""SELECT c.oid::regclass, quote_ident(t.tgname), pg_get_triggerdef(t.oid), t.tgenabled
        FROM {RELATIONS} JOIN pg_trigger t ON t.tgrelid = c.oid
        WHERE NOT t.tgisinternal AND t.tgparentid = 0 AND t.tgname !~ {_FENCE_NAME} ORDER BY t.oid"""
    for table, name, create, mode in rows(database, text):
        switch = {"D": "DISABLE", "R": "ENABLE REPLICA", "A": "ENABLE ALWAYS"}.get(mode)
        statements = [create, *([f"ALTER TABLE {table} {switch} TRIGGER {name}"] if switch else [])]
        yield Part(f"trigger {name} of {table}", statements, f"DROP TRIGGER IF EXISTS {name} ON {table}")
    text = """SELECT format('%I.%I', schemaname, tablename), quote_ident(policyname), permissive, cmd,
            (SELECT string_agg(quote_ident(r), ', ' ORDER BY r) FROM unnest(roles) r), qual, with_check
        FROM pg_policies ORDER BY 1, 2"""
    for table, name, kind, command, roles, using, check in rows(database, text):
        create = f"CREATE POLICY {name} ON {table} AS {kind} FOR {command} TO {roles}"
        create += (using and f" USING ({using})") + (check and f" WITH CHECK ({check})")
        yield Part(f"policy {name} of {table}", [create], f"DROP POLICY IF EXISTS {name} ON {table}")
    text = f"""SELECT c.oid::regclass, c.relrowsecurity, c.relforcerowsecurity, c.relreplident,
            (SELECT quote_ident(x.relname) FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid
                WHERE i.indrelid = c.oid AND i.indisreplident)
        FROM {RELATIONS} WHERE c.relkind IN ('r', 'p') ORDER BY c.oid"""
    for table, is_secured, is_forced, identity, index in rows(database, text):
        alter, security = f"ALTER TABLE {table}", "ROW LEVEL SECURITY"
        if is_secured == "t":
            yield Part(f"row security of {table}", [f"{alter} ENABLE {security}"], f"{alter} DISABLE {security}")
        if is_forced == "t":
            yield Part(f"forced row security of {table}", [f"{alter} FORCE {security}"], f"{alter} NO FORCE {security}")
        if identity == "f" or index:
            create = f"{alter} REPLICA IDENTITY {f'USING INDEX {index}' if index else 'FULL'}"
            yield Part(f"replica identity of {table}", [create], f"{alter} REPLICA IDENTITY DEFAULT")


def _comments(database: Database) -> Iterator[Part]:
    text = f"""SELECT o.type, o.identity, d.description
        FROM pg_description d, pg_identify_object(d.classoid, d.objoid, d.objsubid) o
        WHERE d.objoid >= {_FIRST_OID} AND d.objoid NOT IN (SELECT objid FROM pg_depend WHERE deptype = 'e')
            AND o.type NOT IN ('extension', 'publication', 'subscription', 'statistics object')
            AND coalesce(o.schema, '') !~ '^pg_' ORDER BY 1, 2"""
    for kind, name, comment in rows(database, text):
        word = kind.rpartition(" ")[2] if kind.endswith((" column", " constraint")) else kind
        shown = name.replace(" on ", " on DOMAIN ", 1) if kind == "domain constraint" else name
        on = f"COMMENT ON {word} {shown} IS"
        yield Part(f"comment on {word} {name}", [f"{on} {literal(comment)}"], f"{on} NULL")


_GRANTS = """string_agg(e.privilege_type || {columns}, ', ' ORDER BY e.privilege_type),
    CASE e.grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(e.grantee)) END, e.is_grantable"""


# The kinds that have an owner but no grants: their catalog, the prefix of its columns, and the type of their names.
_OWNED = {
    "COLLATION": ("pg_collation", "coll", "regcollation"),
    "OPERATOR": ("pg_operator", "opr", "regoperator"),
    "TEXT SEARCH CONFIGURATION": ("pg_ts_config", "cfg", "regconfig"),
    "TEXT SEARCH DICTIONARY": ("pg_ts_dict", "dict", "regdictionary"),
}


def _rights(database: Database) -> Iterator[Part]:
    guarded = f"""
        SELECT CASE c.relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, c.oid::regclass::text, c.relowner, c.relacl
            FROM {RELATIONS} WHERE c.relkind IN ('r', 'p', 'v', 'm', 'S')
        UNION ALL SELECT 'ROUTINE', p.oid::regprocedure::text, p.proowner, p.proacl FROM {_ROUTINES}
        UNION ALL SELECT 'TYPE', t.oid::regtype::text, t.typowner, t.typacl FROM {_TYPES}
            WHERE t.typtype IN ('e', 'd', 'r') OR t.typrelid IN (SELECT oid FROM pg_class WHERE relkind = 'c')
        UNION ALL SELECT 'SCHEMA', quote_ident(n.nspname), n.nspowner, n.nspacl FROM pg_namespace n WHERE {IS_OWN}
        UNION ALL SELECT 'DATABASE', '', datdba, datacl FROM pg_database WHERE datname = current_database()"""
    for kind, (table, prefix, name_type) in _OWNED.items():
        guarded += f""" UNION ALL SELECT '{kind}', o.oid::{name_type}::text, o.{prefix}owner, NULL FROM {table} o
            JOIN pg_namespace n ON n.oid = o.{prefix}namespace WHERE {IS_OWN} AND {_not_in_extension(table, "o.oid")}
            {"AND o.oprcode::oid <> 0" if kind == "OPERATOR" else ""}"""
    text = f"""SELECT g.kind, g.name, quote_ident(pg_get_userbyid(g.owner)), g.acl IS NULL,
            {_GRANTS.format(columns="''")}
        FROM ({guarded}) g (kind, name, owner, acl) LEFT JOIN LATERAL aclexplode(g.acl) e ON true
        GROUP BY 1, 2, 3, 4, 6, 7 ORDER BY 1 DESC, 2, 6, 7"""
    grants: dict[tuple[str, ...], list[list[str]]] = defaultdict(list)
    for kind, name, owner, is_default, *grant in rows(database, text):
        grants[f"{kind} {name or THIS_DATABASE}", owner, is_default].append(grant)
    text = f"""SELECT c.oid::regclass::text, {_GRANTS.format(columns="format(' (%I)', a.attname)")}
        FROM {_COLUMNS}, aclexplode(a.attacl) e GROUP BY 1, 3, 4 ORDER BY 1, 3, 4"""
    on_columns = defaultdict(list)
    for name, *grant in rows(database, text):
        on_columns[f"TABLE {name}"].append(grant)
    for (on, owner, is_default), whole in grants.items():
        given = [grant for grant in whole if grant[0]] + on_columns[on]
        create, shown = [f"ALTER {on} OWNER TO {owner}"], on.replace(THIS_DATABASE, "").strip()
        # No code runs before all else has its owner and its grants. A table's grants may keep its owner from the copy.
        stage = Stage.AFTER_ROWS if on.startswith("TABLE ") else Stage.BEFORE_ROWS
        if stage is Stage.AFTER_ROWS:
            yield Part(f"owner of {shown}", create[:], None, Stage.BEFORE_ROWS)
        create += [] if is_default == "t" else [f"REVOKE ALL ON {on} FROM PUBLIC, {owner}"]
        create += [_grant(on, grant) for grant in given]
        others = sorted({grantee for _, grantee, _ in given} - {owner})
        drop = f"REVOKE ALL ON {on} FROM {', '.join(others)} CASCADE" if others else None
        yield Part(f"rights on {shown}", create, drop, stage)
    yield from _default_rights(database)


THIS_DATABASE = "\0database"
"""Stands for the database's name in a statement, since the mirror may have another."""


def _grant(on: str, grant: list[str]) -> str:
    privileges, grantee, is_grantable = grant
    return f"GRANT {privileges} ON {on} TO {grantee}{' WITH GRANT OPTION' if is_grantable == 't' else ''}"


def _default_rights(database: Database) -> Iterator[Part]:
    kinds = {"r": "TABLES", "S": "SEQUENCES", "f": "FUNCTIONS", "T": "TYPES", "n": "SCHEMAS", "L": "LARGE OBJECTS"}
    text = f"""SELECT quote_ident(pg_get_userbyid(d.defaclrole)), quote_ident(n.nspname), d.defaclobjtype,
            {_GRANTS.format(columns="''")}
        FROM pg_default_acl d LEFT JOIN pg_namespace n ON n.oid = d.defaclnamespace
            LEFT JOIN LATERAL aclexplode(d.defaclacl) e ON true
        GROUP BY 1, 2, 3, 5, 6 ORDER BY 1, 2, 3, 5, 6"""
    grants: dict[tuple[str, ...], list[list[str]]] = defaultdict(list)
    for role, schema, kind, *grant in rows(database, text):
        grants[role, schema, kinds[kind]].extend([grant] if grant[0] else [])
    for (role, schema, kind), given in grants.items():
        scope = f"FOR ROLE {role}{schema and f' IN SCHEMA {schema}'}"
        alter, others = f"ALTER DEFAULT PRIVILEGES {scope}", sorted({grantee for _, grantee, _ in given} - {role})
        create = [f"{alter} REVOKE ALL ON {kind} FROM PUBLIC, {role}", *(f"{alter} {_grant(kind, of)}" for of in given)]
        drop = f"{alter} REVOKE ALL ON {kind} FROM {', '.join(others)}" if others else None
        yield Part(f"default rights on {kind} {scope}", create, drop)


def _settings(database: Database) -> Iterator[Part]:
    """An application may rely on the search path or the time zone that its database or its role prescribes."""
    text = """SELECT coalesce(r.rolname, ''), unnest(s.setconfig)
        FROM pg_db_role_setting s LEFT JOIN pg_roles r ON r.oid = s.setrole
        WHERE s.setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
        ORDER BY s.setdatabase, 1"""
    for role, setting in rows(database, text):
        name, _, given = setting.partition("=")
        alter = f"ALTER ROLE {quoted(role)} IN DATABASE" if role else "ALTER DATABASE"
        # The catalog has the items of a list with their quotes.
        shown = given if name == "search_path" and given not in ("", '""') else literal(given.strip('"'))
        create = f"{alter} {THIS_DATABASE} SET {name} TO {shown}"
        yield Part(f"setting {name}{role and f' of {role}'}", [create], f"{alter} {THIS_DATABASE} RESET {name}")
