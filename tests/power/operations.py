"""Operations on an embedded cluster that promise durability, each with the check of its promise."""

import contextlib
import random
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import aurora_engine as au
from aurora_engine import dbapi
from tests.power import ledger
from tests.power.databases import KEY, backup_of, key, with_any_key
from tests.power.task import PHASE, Facts, Lost, Reporter, Task
from tests.support import PATIENCE_S, eventually, remove

_LOADED_ROWS = 60_000
_BACKUP_KEY = "key of the backup"
"""The oldest key that the backup may need. After a cut, it gets a new key of the cluster only with its next upload."""


@dataclass
class Operation:
    task: Task
    label: str
    """Names what the operation creates, and the fact of its acknowledgement."""
    facts: Facts
    needs_pause: ClassVar[bool] = False
    """Whether the writers must wait meanwhile."""

    def perform(self, db: au.Cluster, reporter: Reporter) -> None:
        # The writers may go on, so only their commits until now are promised.
        promise = {"commits": ledger.acknowledged(self.task.scenario, self.facts), "key": self.facts.get(KEY, 0)}
        with contextlib.ExitStack() as afterwards:
            self.run(db, reporter, afterwards)
            reporter.report(self.label, promise)

    def run(self, db: au.Cluster, reporter: Reporter, afterwards: contextlib.ExitStack) -> None:
        """Returns once the promise holds. A copy is closed ``afterwards``, because that could hide a missing sync."""
        raise NotImplementedError

    def check_before_open(self) -> None:
        """Checks what does not need the cluster, if the operation was acknowledged."""

    def check(self, db: au.Cluster) -> None:
        """Checks the cluster, whether or not the operation was acknowledged."""

    @property
    def promise(self) -> dict[str, Any] | None:
        return self.facts.get(self.label)

    @property
    def current_key(self) -> bytes | None:
        return key(self.task, self.facts.get(KEY, 0))

    def check_commits(self, copy: au.Cluster) -> None:
        with contextlib.closing(dbapi.connect(copy)) as connection:
            ledger.check(connection, self.task.scenario, self.facts[self.label]["commits"], self.label)

    def has_table(self, db: au.Cluster) -> bool:
        return bool(db.sql("SELECT 1 FROM pg_tables WHERE tablename = $1", [self.label]).to_list())


class Load(Operation):
    def run(self, db, reporter, afterwards):
        db.sql(f"CREATE TABLE {self.label} (id bigint PRIMARY KEY, negated bigint)")
        db.load(self.label, {"id": list(range(_LOADED_ROWS)), "negated": list(range(0, -_LOADED_ROWS, -1))})

    def check(self, db):
        query = f"SELECT count(*) FROM {self.label} WHERE negated = -id"
        rows = db.sql(query).to_list()[0][0] if self.has_table(db) else 0
        if self.promise and rows != _LOADED_ROWS:
            raise Lost(f"{self.label} has {rows} of {_LOADED_ROWS} rows")
        assert rows in (0, _LOADED_ROWS), f"{self.label} is partial, with {rows} rows"


class Snapshot(Operation):
    def run(self, db, reporter, afterwards):
        db.snapshot(self.label)

    def check(self, db):
        if self.promise:
            with db.clone(memory=True, at=self.label) as copy:
                self.check_commits(copy)


class Backtrack(Operation):
    needs_pause = True

    def run(self, db, reporter, afterwards):
        with db.transaction() as target:
            target.sql("UPDATE counters SET number = number")
        db.sql(f"CREATE TABLE {self.label} (id int PRIMARY KEY)")
        db.backtrack(to=target.committed)

    def check(self, db):
        if self.promise and self.has_table(db):
            raise Lost(f"{self.label} is undone: the table that it removed is back")


class Backup(Operation):
    def run(self, db, reporter, afterwards):
        db.backup_now(timeout=PATIENCE_S)

    def check_before_open(self):
        """An open cluster would upload what the backup has lost."""
        numbers = range(max(self.promise["key"], self.facts.get(_BACKUP_KEY, 0)), self.facts.get(KEY, 0) + 2)
        copy, _ = with_any_key(
            self.task, numbers, lambda key: au.restore(backup_of(self.task), memory=True, encryption_key=key)
        )
        with copy:
            self.check_commits(copy)


class Copy(Operation):
    """Creates another cluster."""

    @property
    def path(self) -> Path:
        return self.task.mounts[0] / self.label

    def check_before_open(self):
        with au.open(self.path, create=False, encryption_key=key(self.task, self.promise["key"])) as copy:
            self.check_copy(copy)

    def check_copy(self, copy: au.Cluster) -> None:
        self.check_commits(copy)

    def restore(self, db: au.Cluster, **options: Any) -> au.Cluster:
        db.backup_now(timeout=PATIENCE_S)
        return au.restore(backup_of(self.task), self.path, encryption_key=self.current_key, **options)


class Clone(Copy):
    def run(self, db, reporter, afterwards):
        afterwards.enter_context(db.clone(self.path))


class Restore(Copy):
    def run(self, db, reporter, afterwards):
        afterwards.enter_context(self.restore(db, wait=True))


class LazyRestore(Copy):
    """Commits to a restored cluster while its download is under way."""

    def run(self, db, reporter, afterwards):
        copy = afterwards.enter_context(self.restore(db, bytes_per_s=2 << 20))
        copy.sql(f"CREATE TABLE {self.label} (id int PRIMARY KEY)")
        afterwards.callback(copy.wait_restored, PATIENCE_S)
        afterwards.callback(reporter.report, PHASE, "download")

    def check_copy(self, copy):
        self.check_commits(copy)
        if not self.has_table(copy):
            raise Lost(f"{self.label} lacks the commit that was made during its download")
        copy.wait_restored(PATIENCE_S)


class Rebuild(Operation):
    """Destroys a node and waits for its repair. The cluster's own check covers the result."""

    def run(self, db, reporter, afterwards):
        node = self.task.cluster / random.Random(self.task.seed).choice(db.status().nodes).path
        # The cluster would recreate the directory while it is being emptied.
        remove(node.rename(self.task.mounts[0] / self.label))
        eventually(lambda: node.exists() and set(db.status().copies) == {6}, every_s=0.2)


class Rekey(Operation):
    def run(self, db, reporter, afterwards):
        number = self.facts[KEY] + 1
        db.change_encryption_key(key(self.task, number))
        reporter.report(KEY, number)
        reporter.report(_BACKUP_KEY, number)


_KINDS = {
    "load": Load,
    "snapshot": Snapshot,
    "backtrack": Backtrack,
    "backup": Backup,
    "clone": Clone,
    "restore": Restore,
    "lazy_restore": LazyRestore,
    "rebuild": Rebuild,
    "rekey": Rekey,
}


def operations_of(task: Task, recording: int, facts: Facts) -> list[Operation]:
    return [_KINDS[kind](task, f"{kind}_{recording}", facts) for kind in task.scenario.operations]
