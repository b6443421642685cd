"""Makes a mirror's schema equal to its source's.

The stream carries no DDL. So a mirror keeps a *digest* of the source's schema, and compares that with the source's
catalog. A part that has changed is dropped and created again. A table is then copied again, unless it has only got or
lost columns. What a drop takes with it leaves the digest, and so is created again too.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field

from aurora_engine import _engine
from aurora_engine.exceptions import ReplicationStopped, UsageError
from aurora_engine.replication.postgres import catalog
from aurora_engine.replication.postgres.parts import NotNullNames, Owner, Part, Schema, Stage, Table, short_hash
from aurora_engine.replication.postgres.source import literal, quoted, value

_OUT_OF_DATE = "?"
"""A hash that no part has."""
_INSUFFICIENT_PRIVILEGE = "42501"


@dataclass(slots=True)
class TableDigest:
    """What decides whether a table's rows here are still those of the source's."""

    oid: int
    name: list[str]
    shape: str
    columns: dict[str, str]
    last_number: int
    file: str
    column_versions: str

    @staticmethod
    def of(table: Table) -> TableDigest:
        """The digest of a table as it is now."""
        return TableDigest(
            table.oid,
            [table.schema, table.name],
            short_hash(table.partition_key, table.primary_key),
            {name: short_hash(of.number, of.definition) for name, of in table.columns.items()},
            max((of.number for of in table.columns.values()), default=0),
            table.file,
            short_hash(table.column_versions),
        )

    def keeps_rows(self, table: Table, *, tells_older_rows: bool) -> bool:
        """Whether the rows here can become those of the table by adding and dropping columns."""
        new = TableDigest.of(table)
        added = [of for name, of in table.columns.items() if name not in self.columns]
        # ALTER COLUMN can write other values into all rows, and send none of them. TRUNCATE and VACUUM FULL leave the
        # columns alone.
        is_rewritten = new.file != self.file and new.column_versions != self.column_versions
        is_alone = not table.is_partition and not table.partition_key
        return (
            (new.oid, new.shape) == (self.oid, self.shape)
            and not is_rewritten
            and all(self.columns.get(name, text) == text for name, text in new.columns.items())
            and all(of.number > self.last_number and not of.is_generated for of in added)
            and (new.columns.keys() == self.columns.keys() or (is_alone and tells_older_rows))
        )


@dataclass(slots=True)
class Digest:
    """What a mirror has of its source's schema."""

    parts: dict[str, str] = field(default_factory=dict)
    """The hash of each part but the tables, by its key."""
    tables: dict[str, TableDigest] = field(default_factory=dict)
    failed: dict[str, list[str]] = field(default_factory=dict)
    """The parts that could not be created, each with its hash and the cause."""
    undropped: dict[str, str] = field(default_factory=dict)
    """The parts that could not be dropped, each with the cause."""

    @staticmethod
    def parse(text: str) -> Digest:
        """The reverse of ``text``."""
        stored = json.loads(text)
        return Digest(**stored | {"tables": {key: TableDigest(**of) for key, of in stored["tables"].items()}})

    def text(self) -> str:
        """Its stored form."""
        return json.dumps(asdict(self), separators=(",", ":"), sort_keys=True)

    def names(self) -> dict[int, tuple[str, str]]:
        """The name here of each table, by the source's OID."""
        return {table.oid: (table.name[0], table.name[1]) for table in self.tables.values()}

    def faults(self) -> list[str]:
        """Describes the failed parts."""
        causes = self.undropped | {key: cause for key, (_, cause) in self.failed.items()}
        return [f"{key}: {cause}" for key, cause in causes.items()]

    def outdated(self, wanted: Schema) -> set[str]:
        """The keys of the parts here that the source has changed or dropped."""
        return {key for key, text in self.parts.items() if key not in wanted.parts or wanted.parts[key].hash != text}

    def replaced(self, wanted: Schema, *, tells_older_rows: bool) -> set[str]:
        """The keys of the tables whose rows here are of no more use."""
        return {
            key
            for key, old in self.tables.items()
            if key not in wanted.tables or not old.keeps_rows(wanted.tables[key], tells_older_rows=tells_older_rows)
        }

    def is_of(self, wanted: Schema) -> bool:
        """Whether nothing is left to do that could succeed."""
        tried = self.parts | {key: text for key, (text, _) in self.failed.items()}
        others = {key: part.hash for key, part in wanted.parts.items() if key not in self.tables}
        return tried == others and not self.replaced(wanted, tells_older_rows=False)

    def note_files(self, wanted: Schema) -> None:
        """Notes the changes of tables that leave their rows as they are."""
        self.tables = {key: TableDigest.of(wanted.tables[key]) for key in self.tables}


class Editor:
    """Changes a mirror's schema within a transaction, and keeps its digest true."""

    def __init__(self, batch: _engine.SubscriptionBatch, database: str, digest: Digest, wanted: Schema) -> None:
        self._batch, self._database, self._digest, self._wanted = batch, quoted(database), digest, wanted

    def _run(self, text: str, owner: Owner | None = None) -> None:
        batch, text = self._batch, text.replace(catalog.THIS_DATABASE, self._database)
        try:
            batch.query(text, None if owner is None else owner.role)
        except UsageError as error:
            if owner is None or error.sqlstate != _INSUFFICIENT_PRIVILEGE:
                raise
            # An owner need not have the right to create anything beside its table.
            arguments = f"{literal(owner.role)}, {literal(owner.schema)}"
            if value(batch, f"SELECT has_schema_privilege({arguments}, 'CREATE')") == "t":
                raise
            batch.query(f"GRANT CREATE ON SCHEMA {quoted(owner.schema)} TO {quoted(owner.role)}")
            try:
                batch.query(text, owner.role)
            finally:
                batch.query(f"REVOKE CREATE ON SCHEMA {quoted(owner.schema)} FROM {quoted(owner.role)}")

    def _run_all(
        self, scripts: dict[str, list[str]], owners: Mapping[str, Owner | None] | None = None
    ) -> dict[str, str]:
        """Runs the statements for each key. Returns the cause for each key that fails, in whichever order.

        One part may need a later one, so the failed statements are repeated for as long as any other succeeds. Those
        with an owner may run the source's code. They wait until no other can succeed, so that this code finds nothing
        that still belongs to the superuser.
        """
        waiting, owners = {key: list(texts) for key, texts in scripts.items() if texts}, owners or {}
        failures: dict[str, str] = {}

        def advance(*, as_owners: bool) -> bool:
            before = sum(map(len, waiting.values()))
            for key in [key for key in waiting if (owners.get(key) is not None) == as_owners]:
                try:
                    while waiting[key]:
                        self._run(waiting[key][0], owners.get(key))
                        del waiting[key][0]
                    del waiting[key]
                except UsageError as error:
                    failures[key] = str(error)
            return sum(map(len, waiting.values())) < before

        while advance(as_owners=False) or advance(as_owners=True):
            pass
        return {key: failures[key] for key in waiting}

    def drop(self, keys: Iterable[str]) -> None:
        """Drops parts and tables, with all that depends on them."""
        digest, doomed = self._digest, {*keys, *self._digest.undropped}
        own, digest.undropped = catalog.read(self._batch) if doomed else None, {}
        while own is not None and doomed:
            drops = {key: [part.drop] for key, part in reversed(own.parts.items()) if key in doomed and part.drop}
            failures, before, own = self._run_all(drops), own, catalog.read(self._batch)
            digest.undropped |= {key: cause for key, cause in failures.items() if key in own.parts}
            for key in doomed | (before.parts.keys() - own.parts.keys()):
                digest.parts.pop(key, None)
                digest.tables.pop(key, None)
            # The drop of a type or a function takes the columns that use it.
            doomed = {
                key for key, table in own.tables.items() if table.columns.keys() != before.tables[key].columns.keys()
            }

    def admit_rows(self, replaced: set[str]) -> None:
        """Makes the changes that the source's rows may need on the way to the wanted schema, and that no row minds."""
        digest, wanted = self._digest, self._wanted
        outdated = digest.outdated(wanted)
        own = catalog.read(self._batch).parts if outdated else {}
        for key in outdated & own.keys() & wanted.parts.keys():
            old, new = own[key].labels, wanted.parts[key]
            if new.labels and old == tuple(label for label in new.labels if label in old):
                self._alter([new])
        self.drop(key for key in outdated & own.keys() if own[key].limits_rows)
        for key in digest.tables.keys() - replaced:
            self._add_columns(wanted.tables[key], replaced)

    def _add_columns(self, table: Table, replaced: set[str]) -> None:
        known, new = self._digest.tables[table.key], TableDigest.of(table)
        for name, column in table.columns.items():
            if name in known.columns:
                continue
            # The rows that the source has inserted before the column lack it, and must get that value too.
            default = "" if column.older_rows is None else f" DEFAULT {literal(column.older_rows)}"
            add = f"ALTER TABLE {table.quoted} ADD {quoted(name)} {column.definition}{default}"
            if self._run_all({name: [add]}, {name: table.owner}):
                # Its type or its owner is new as well.
                replaced.add(table.key)
                return
            known.columns[name], known.last_number = new.columns[name], column.number
            if default:
                self._digest.parts[catalog.default_part((table.schema, table.name), name, "").key] = _OUT_OF_DATE

    def _alter(self, parts: list[Part]) -> None:
        failures = self._run_all({part.key: part.alter or [] for part in parts})
        self._digest.parts |= {part.key: part.hash for part in parts if part.key not in failures}

    def remove_outdated(self, replaced: set[str]) -> None:
        """Alters or drops all that differs from the wanted schema."""
        digest, wanted = self._digest, self._wanted
        changed = [wanted.parts[key] for key in digest.outdated(wanted) & wanted.parts.keys()]
        self._alter([part for part in changed if part.alter and not part.labels])
        for key in digest.tables.keys() - replaced:
            table = wanted.tables[key]
            if lost := digest.tables[key].columns.keys() - table.columns.keys():
                self._drop_columns(table, lost)
            digest.tables[key] = TableDigest.of(table)
        self.drop(digest.outdated(wanted) | replaced)

    def _drop_columns(self, table: Table, names: Iterable[str]) -> None:
        before = catalog.read(self._batch)
        for name in names:
            self._run(f"ALTER TABLE {table.quoted} DROP {quoted(name)} CASCADE", before.tables[table.key].owner)
        for key in before.parts.keys() - catalog.read(self._batch).parts.keys():
            self._digest.parts.pop(key, None)

    def _misnamed(self) -> NotNullNames:
        """The NOT NULL constraints here whose names are not the source's."""
        wanted = self._wanted.not_null_names
        own = catalog.not_null_names(self._batch) if wanted else {}
        return {place: name for place, name in own.items() if wanted.get(place, name) != name}

    def _name_not_nulls(self) -> dict[str, str]:
        """Gives those constraints the source's names. Returns a cause for their part if that fails."""
        failures: dict[str, str] = {}
        # A partitioned table renames the constraints of its partitions too.
        for of_partitioned in (True, False):
            away, back = {}, {}
            for place, name in self._misnamed().items():
                table, column, is_partitioned = place
                if is_partitioned == of_partitioned:
                    # Two of them may have exchanged their names.
                    rename, spare = f"ALTER TABLE {table} RENAME CONSTRAINT", quoted(short_hash(table, column))
                    away[f"{name} of {table}"] = [f"{rename} {quoted(name)} TO {spare}"]
                    back[spare] = [f"{rename} {spare} TO {quoted(self._wanted.not_null_names[place])}"]
            failures |= self._run_all(away | back)
        return {catalog.NOT_NULL_NAMES: next(iter(failures.values()))} if failures and self._misnamed() else {}

    def create(self, stage: Stage) -> list[Table]:
        """Creates what is missing up to a stage, and returns the new tables that hold rows."""
        digest, wanted = self._digest, self._wanted
        missing = [
            part
            for key, part in wanted.parts.items()
            if part.stage <= stage and key not in digest.parts and key not in digest.tables
        ]
        # A table is created only before the rows are copied.
        missing = [part for part in missing if stage is Stage.BEFORE_ROWS or part.key not in wanted.tables]
        # Roles belong to the whole cluster, which may have them already.
        roles = {f"role {name}" for (name,) in self._batch.query("SELECT rolname FROM pg_roles")}
        scripts = {part.key: [] if part.key in roles else part.create for part in missing}
        # What a missing role owns would stay the superuser's.
        for key, cause in self._run_all(
            {key: scripts.pop(key) for key in [*scripts] if key.startswith("role ")}
        ).items():
            raise ReplicationStopped(f"{key} cannot be created: {cause}; rename it at the source", position=None)
        failures = self._run_all(scripts, {part.key: part.runs_as for part in missing}) | self._name_not_nulls()
        kept = {key: of for key, of in digest.failed.items() if stage is Stage.AFTER_ROWS and key in wanted.tables}
        digest.failed = kept | {key: [wanted.parts[key].hash, cause] for key, cause in failures.items()}
        made = [part for part in missing if part.key not in failures]
        digest.parts |= {part.key: part.hash for part in made if part.key not in wanted.tables}
        tables = [wanted.tables[part.key] for part in made if part.key in wanted.tables]
        digest.tables |= {table.key: TableDigest.of(table) for table in tables}
        return [table for table in tables if not table.partition_key]
