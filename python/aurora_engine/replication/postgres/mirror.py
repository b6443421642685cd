"""Starts, updates and ends a mirror: a read-only cluster with one subscription to all tables of a source's database.

The publication lists its tables. One for all tables would make the updates of a new table without a replica identity
fail at the source.
"""

from __future__ import annotations

import logging
import os
import re
import secrets
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from urllib.parse import quote

from aurora_engine import _engine
from aurora_engine._util.arguments import invalid_option, path_of
from aurora_engine._util.encodings import Undecodable, text_lines
from aurora_engine.exceptions import AuroraError, ReplicationChanged, ReplicationStopped, UsageError
from aurora_engine.replication import state
from aurora_engine.replication.links import LinkError, as_link_error, tls_defaults
from aurora_engine.replication.postgres import catalog, copying, obstacles, source
from aurora_engine.replication.postgres.parts import Schema, Stage
from aurora_engine.replication.postgres.schema import Digest, Editor
from aurora_engine.replication.postgres.source import Connect, Database, literal, quoted, rows
from aurora_engine.replication.postgres.subscription import Subscription, fence, new_run

NAME = "follow_postgres"
"""The name of a mirror's subscription."""
_FOLLOWS = "it follows a PostgreSQL server; write to that server, or promote() the cluster"
_GENERATED_COLUMNS_SINCE = 18
_BATCH = 16_384
_SEQUENCES_AT_ONCE = 200
_DOES_NOT_EXIST = "42704"
_log = logging.getLogger("aurora_engine")


@dataclass(frozen=True, slots=True)
class Login:
    """How to reach a source."""

    connection: str
    """With the password."""
    shown: str
    database: str

    @property
    def connect(self) -> Connect:
        """Opens a connection."""
        return partial(_engine.PostgresLink, self.connection)


def login_of(url: str, password_file: str | os.PathLike[str] | None) -> Login:
    """Completes a URL with the password, and with the defaults for TLS."""
    if not isinstance(url, str) or not url.startswith(("postgresql://", "postgres://")):
        # It is not shown, as it may have a password.
        raise invalid_option("url", "a URL like postgresql://user@host:5432/database", "something else")
    given = _engine.connection_parameters(url)
    if password_file is not None:
        path = Path(path_of("password_file", password_file))
        try:
            with path.open("rb") as file:
                given["password"] = "".join(text_lines(file)).rstrip("\r\n")
        except (OSError, Undecodable) as error:
            raise invalid_option("password_file", "a readable text file", f"{path} ({error})") from error
    for name in ("password", "sslmode", "sslrootcert"):
        given.setdefault(name, os.environ.get(f"PG{name.upper()}", ""))
    given |= tls_defaults(given)
    # Another process may follow later, from another directory.
    for name in ("sslrootcert", "sslcert", "sslkey"):
        if given.get(name, "") not in ("", "system"):
            given[name] = str(Path(given[name]).absolute())
    user, host = given.get("user", "postgres"), given.get("host", given.get("hostaddr", "localhost"))
    database = given.get("dbname", user)
    escaped = {name: text.replace("\\", "\\\\").replace("'", "\\'") for name, text in given.items() if text}
    place = f"[{host}]" if ":" in host else quote(host, safe="")
    shown = f"postgresql://{quote(user)}@{place}:{given.get('port', 5432)}/{quote(database)}"
    return Login(" ".join(f"{name}='{text}'" for name, text in escaped.items()), shown, database)


@dataclass(frozen=True, slots=True)
class Survey:
    """A source that can be mirrored."""

    login: Login
    schema: Schema
    database: str
    """Its name here."""
    locale_options: str


def survey(login: Login, database: str | None) -> Survey:
    """Reads a source, and tries its schema in a cluster in memory. It changes nothing.

    Raises:
        ReplicationStopped: With a line for each thing that cannot be followed or held.
    """
    name = database or login.database
    with reporting("the source cannot be followed"), source.connection(login.connect) as link, source.reading(link):
        faults = [*obstacles.of_server(link), *obstacles.unfollowable(link).values(), *obstacles.unsupported(link)]
        found = Survey(login, catalog.read(link), name, catalog.locale_options(*rows(link, catalog.LOCALE)[0]))
    if not faults:
        with reporting("the user cannot replicate; give it the attribute REPLICATION"):
            login.connect(True).close()
    with closing(_engine.Cluster(None)) as trial:
        try:
            subscription, digest = _subscribe(trial, found), Digest()
        except UsageError as error:
            faults.append(f"database {login.database}: {error}")
        else:
            with subscription.batch() as batch:
                for stage in Stage:
                    Editor(batch, name, digest, found.schema).create(stage)
            faults += digest.faults()
    if faults:
        lines = "".join(f"\n- {fault}" for fault in faults)
        raise ReplicationStopped(f"the source cannot be followed, and nothing was changed:{lines}", position=None)
    return found


@contextmanager
def reporting(what: str) -> Iterator[None]:
    """Turns a failure to reach the source into an error for the user."""
    try:
        with as_link_error():
            yield
    except LinkError as error:
        raise ReplicationStopped(f"{what}: {error}", position=None) from error


def has_database(cluster: _engine.Cluster, name: str) -> bool:
    """Whether a database exists. The catalog also lists ``postgres`` before it does, under the OID 4."""
    text = f"SELECT 1 FROM pg_database WHERE datname = {literal(name)} AND oid <> 4"
    return bool(cluster.sql(text).to_list())


def _subscribe(cluster: _engine.Cluster, found: Survey) -> Subscription:
    """Creates the database and a subscription that is not enabled, and makes the cluster read-only."""
    slot, is_new = f"aurora_{secrets.token_hex(8)}", not has_database(cluster, found.database)
    if is_new:
        cluster.sql(f"CREATE DATABASE {quoted(found.database)} TEMPLATE template0 {found.locale_options}")
    with cluster.sql_session(database=found.database) as session:
        session.sql(
            f"CREATE SUBSCRIPTION {NAME} CONNECTION {literal(found.login.connection)} PUBLICATION {slot} "
            f"WITH (connect = false, slot_name = {slot})"
        )
    subscription = next(one for one in Subscription.all(cluster) if one.slot == slot)
    phase = state.STARTING_IN_NEW if is_new else state.STARTING
    role = [(state.READ_ONLY, _FOLLOWS), (state.POSTGRES, f"{subscription.oid} {slot} {found.login.shown}")]
    with subscription.batch() as batch:
        batch.store_schema(Digest().text())
        batch.commit([(state.READ_ONLY, None)], [*role, *subscription.named({state.PHASE: phase})])
    return Subscription.of(cluster, subscription.oid)


def start(cluster: _engine.Cluster, found: Survey, watch: copying.Watch) -> None:
    """Copies the schema and the rows, and enables the subscription. After a failure, the source is as it was."""
    subscription, digest = _subscribe(cluster, found), Digest()
    try:
        with reporting("the copy has failed"):
            with subscription.batch() as batch:
                tables = Editor(batch, found.database, digest, found.schema).create(Stage.BEFORE_ROWS)
                for table in tables:
                    batch.await_copy(table.schema, table.name)
                batch.commit([], [])
            with source.connection(subscription.connect, replicates=True) as link:
                options = (
                    " WITH (publish_generated_columns = stored)" if link.version >= _GENERATED_COLUMNS_SINCE else ""
                )
                link.query(f"CREATE PUBLICATION {subscription.slot}{options}")
                _publish(link, subscription, found.schema)
                command = f"CREATE_REPLICATION_SLOT {subscription.slot} LOGICAL pgoutput (SNAPSHOT 'nothing')"
                subscription.update({state.POSITION: rows(link, command)[0][1]}, {})
            copying.copy_uncopied(subscription, fence(subscription.read()), watch)
            with subscription.batch() as batch, source.connection(subscription.connect) as link:
                Editor(batch, found.database, digest, found.schema).create(Stage.AFTER_ROWS)
                if digest.failed:
                    lines = "".join(f"\n- {fault}" for fault in digest.faults())
                    raise ReplicationStopped(f"the schema cannot be completed:{lines}", position=None)
                set_sequences(batch, read_sequences(link))
                batch.store_schema(digest.text())
                retained = source.retained_bytes(link, subscription.slot or "")
                entries = {
                    state.RUN: new_run(),
                    state.PHASE: None,
                    state.RETAINED: None if retained is None else str(retained),
                }
                batch.commit([], subscription.named(entries))
    except BaseException as error:
        try:
            abandon(subscription)
        except (AuroraError, LinkError) as other:
            error.add_note(f"The start was not undone ({other}). Repeat it, which first undoes this one.")
        raise


def abandon(subscription: Subscription) -> None:
    """Undoes a start that has not finished."""
    entries = subscription.read()
    leave_source(subscription)
    with subscription.batch() as batch:
        if entries.get(state.PHASE) != state.STARTING_IN_NEW:
            own = catalog.read(batch)
            kept = ("membership ", "rights on SCHEMA public", "rights on DATABASE")
            Editor(batch, subscription.database, Digest(), own).drop(
                key for key in own.parts if not key.startswith(kept)
            )
        end(subscription, batch)
    if entries.get(state.PHASE) == state.STARTING_IN_NEW:
        subscription.cluster.sql(f"DROP DATABASE {quoted(subscription.database)} WITH (FORCE)")


def leave_source(subscription: Subscription) -> None:
    """Drops the slot and the publication, unless they belong to the cluster that this one was copied from."""
    if not state.owns_slot(state.read(subscription.cluster), subscription.oid):
        return
    slot = subscription.slot
    try:
        with as_link_error(), source.connection(subscription.connect, replicates=True) as link:
            try:
                link.query(f"DROP_REPLICATION_SLOT {slot} WAIT")
            except UsageError as error:
                if error.sqlstate != _DOES_NOT_EXIST:
                    raise
            link.query(f"DROP PUBLICATION IF EXISTS {slot}")
    except LinkError as error:
        raise LinkError(f"{error}; {slot_remedy(slot or '')}") from error


def slot_remedy(slot: str) -> str:
    """Tells the user how to drop what a mirror has left at its source."""
    statements = f"SELECT pg_drop_replication_slot('{slot}'); DROP PUBLICATION {slot};"
    return f"the source keeps its log until you run there: {statements}"


def end(subscription: Subscription, batch: _engine.SubscriptionBatch) -> None:
    """Removes the subscription, makes the cluster writable, and commits."""
    batch.store_schema(None)
    names = state.subscription_names(state.read(subscription.cluster), subscription.oid)
    batch.commit([], [(name, None) for name in (*names, state.READ_ONLY, state.POSTGRES)])


def _published(link: Database, subscription: Subscription) -> dict[int, str]:
    """The names of the tables in the publication, by their OIDs."""
    text = "SELECT r.prrelid, r.prrelid::regclass FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid"
    return {int(oid): name for oid, name in rows(link, f"{text} WHERE p.pubname = '{subscription.slot}'")}


def _publish(link: Database, subscription: Subscription, wanted: Schema) -> bool:
    """Makes the publication list the wanted tables and no others. Returns whether it had to be changed."""
    listed = _published(link, subscription)
    tables = {table.oid: table.quoted for table in wanted.tables.values() if not table.partition_key}
    changes = [f"DROP TABLE ONLY {name}" for oid, name in listed.items() if oid not in tables]
    changes += [f"ADD TABLE ONLY {name}" for oid, name in tables.items() if oid not in listed]
    if changes:
        # Others would queue behind a statement that waits for its lock.
        link.query("SET lock_timeout = '2s'")
    for change in changes:
        link.query(f"ALTER PUBLICATION {subscription.slot} {change}")
    return bool(changes)


def wanted_schema(link: Database) -> tuple[Schema, list[str]]:
    """The source's schema without the tables that must not be published, and what a mirror therefore lacks."""
    for fault in obstacles.of_roles(link):
        raise ReplicationStopped(fault, position=None)
    schema, unfollowable = catalog.read(link), obstacles.unfollowable(link)
    keys = {key for key, table in schema.tables.items() if table.oid in unfollowable}
    return schema.without(keys), [*unfollowable.values(), *obstacles.unsupported(link)]


def follow_schema(subscription: Subscription, link: _engine.PostgresLink) -> bool:
    """Compares the schemas, and notes what is lacking. Returns whether ``update`` has work."""
    entries, digest = subscription.read(), Digest.parse(subscription.digest or "")
    with source.reading(link):
        wanted, faults = wanted_schema(link)
    known, listed = digest.names().keys(), _published(link, subscription).keys()
    # A table that was taken out of the publication lacks the changes since.
    for oid in known & {of.oid for of in wanted.tables.values() if not of.partition_key} - listed:
        copy_again(subscription, oid)
    if _publish(link, subscription, wanted) or not digest.is_of(wanted) or subscription.uncopied_tables():
        return True
    digest.note_files(wanted)
    lacks = "; ".join([*faults, *digest.faults()][:3]) or None
    if digest.text() != subscription.digest or lacks != entries.get(state.LACKS):
        with subscription.batch() as batch:
            batch.store_schema(digest.text())
            batch.commit(
                subscription.named({state.RUN: entries.get(state.RUN)}), subscription.named({state.LACKS: lacks})
            )
    return False


def update(subscription: Subscription) -> None:
    """Takes the mirror to a snapshot of the source, with the schema that the source has there."""
    with source.connection(subscription.connect) as link:
        published = _published(link, subscription).keys()
    with source.snapshot(subscription.connect) as taken:
        with taken.link() as link:
            seen, _ = wanted_schema(link)
        # A table that was published after the snapshot would lack the changes in between. It waits for the next update.
        new = {key for key, table in seen.tables.items() if not table.partition_key and table.oid not in published}
        wanted = seen.without(new)
        try:
            with taken.link() as link:
                _update_to(subscription, wanted, link, taken.lsn)
        except (UsageError, ReplicationStopped) as error:
            with source.connection(subscription.connect) as link, source.reading(link):
                if wanted_schema(link)[0] == seen:
                    raise
            raise ReplicationChanged("the source's schema has changed again") from error


def _update_to(subscription: Subscription, wanted: Schema, link: _engine.PostgresLink, lsn: int) -> None:
    """The tables that keep their rows get there by the stream. One commit then brings all else."""
    digest = Digest.parse(subscription.digest or "")
    # The catalog of another cluster of this engine does not tell what a new column holds in older rows.
    tells_older_rows = not source.is_this_engine(link)
    replaced = digest.replaced(wanted, tells_older_rows=tells_older_rows)
    replaced |= {f"table {schema}.{name}" for schema, name in subscription.uncopied_tables()}
    with _committing(subscription, digest) as batch:
        Editor(batch, subscription.database, digest, wanted).admit_rows(replaced)
        _await_copies(batch, digest, replaced)
    while (failed := _apply_until(subscription, digest, lsn)) is not None:
        replaced.add(failed)
        with _committing(subscription, digest) as batch:
            _await_copies(batch, digest, [failed])
    with _committing(subscription, digest) as batch:
        editor = Editor(batch, subscription.database, digest, wanted)
        editor.remove_outdated(replaced)
        names = [(table.schema, table.name) for table in editor.create(Stage.BEFORE_ROWS)]
        for table in copying.published(link, subscription, names):
            table.copy(link, lsn, batch)
            _log.info("table %r was copied from the source", ".".join(table.name))
        editor.create(Stage.AFTER_ROWS)


@contextmanager
def _committing(subscription: Subscription, digest: Digest) -> Iterator[_engine.SubscriptionBatch]:
    """A transaction that stores the digest. It fails if another process has applied anything meanwhile."""
    entries = subscription.read()
    expected = fence(entries) | {state.TABLES: entries.get(state.TABLES)}
    with subscription.batch() as batch:
        yield batch
        batch.store_schema(digest.text())
        batch.commit(subscription.named(expected), [])


def _await_copies(batch: _engine.SubscriptionBatch, digest: Digest, keys: Iterable[str]) -> None:
    for key in digest.tables.keys() & keys:
        batch.await_copy(*digest.tables[key].name)


def _apply_until(subscription: Subscription, digest: Digest, lsn: int) -> str | None:
    """Applies the commits before a position. Returns the key of a table whose rows do not fit, if there is one."""
    cluster = subscription.cluster
    applier = _engine.PostgresApplier(cluster, subscription.oid, dict(state.read(cluster)), lsn, digest.names())
    with closing(applier):
        try:
            with as_link_error():
                while applier.apply(_BATCH) is not None:
                    pass
        except UsageError:
            for key, table in digest.tables.items():
                if table.oid == applier.failed_table():
                    return key
            raise
    return None


def copy_again(subscription: Subscription, oid: int) -> None:
    """Has the next update copy the table with one of the source's OIDs."""
    digest = Digest.parse(subscription.digest or "")
    with _committing(subscription, digest) as batch:
        _await_copies(batch, digest, [key for key, table in digest.tables.items() if table.oid == oid])


def has_writers(link: Database) -> bool:
    """Whether a transaction that is still open has written to a table of the source."""
    text = f"""SELECT 1 FROM pg_locks l JOIN pg_class c ON c.oid = l.relation AND c.relkind IN ('r', 'p')
            JOIN pg_namespace n ON n.oid = c.relnamespace AND {catalog.IS_OWN}
        WHERE l.mode = 'RowExclusiveLock'
            AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database()) LIMIT 1"""
    return bool(rows(link, text))


Sequences = dict[str, tuple[str, str]]
"""The last value of each sequence and whether that was used, by its name."""


def read_sequences(database: Database) -> Sequences:
    """Reads all sequences. The stream has none of their changes."""
    text = f"SELECT c.oid::regclass FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace AND {catalog.IS_OWN}"
    selects = [
        f"SELECT {literal(name)}, last_value, is_called FROM {name}"
        for (name,) in rows(database, f"{text} WHERE c.relkind = 'S'")
    ]
    parts = (selects[at : at + _SEQUENCES_AT_ONCE] for at in range(0, len(selects), _SEQUENCES_AT_ONCE))
    return {name: (last, is_used) for part in parts for name, last, is_used in rows(database, " UNION ALL ".join(part))}


def set_sequences(batch: _engine.SubscriptionBatch, sequences: Sequences) -> None:
    """Sets those that exist here."""
    for name, (last, is_used) in sequences.items():
        batch.query(f"SELECT setval(to_regclass({literal(name)}), {last}, '{is_used}')")


def pass_stored_numbers(batch: _engine.SubscriptionBatch) -> None:
    """Moves each sequence past the numbers in the columns that it fills. Its last known value may be older."""
    text = f"""SELECT c.oid::regclass, quote_ident(a.attname), pg_get_expr(d.adbin, d.adrelid),
            pg_get_serial_sequence(c.oid::regclass::text, a.attname)
        FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace AND {catalog.IS_OWN}
            JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0
            LEFT JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum
        WHERE c.relkind IN ('r', 'p') AND a.atttypid::regtype::text IN ('smallint', 'integer', 'bigint')"""
    sequences = read_sequences(batch)
    for table, column, default, owned in rows(batch, text):
        called = re.fullmatch(r"nextval\('(.*)'::regclass\)", default)
        if (name := called[1].replace("''", "'") if called else owned) in sequences:
            limits = f"SELECT seqincrement, seqmin, seqmax FROM pg_sequence WHERE seqrelid = {literal(name)}::regclass"
            step, least, greatest = rows(batch, limits)[0]
            furthest, beyond = ("max", ">=") if int(step) > 0 else ("min", "<=")
            condition = f"{column} BETWEEN {least} AND {greatest} AND {column} {beyond} {sequences[name][0]}"
            if number := source.value(batch, f"SELECT {furthest}({column}) FROM {table} WHERE {condition}"):
                sequences[name] = (number, "t")
                set_sequences(batch, {name: sequences[name]})


def refresh_views(batch: _engine.SubscriptionBatch) -> None:
    """Computes the materialized views again. The source does not send their rows."""
    text = "SELECT oid::regclass, pg_get_userbyid(relowner) FROM pg_class WHERE relkind = 'm' AND relispopulated"
    for name, owner in rows(batch, f"{text} ORDER BY oid"):
        try:
            batch.query(f"REFRESH MATERIALIZED VIEW {name}", owner)
        except UsageError as error:
            _log.warning("materialized view %r keeps its old rows: %r", name, str(error))
