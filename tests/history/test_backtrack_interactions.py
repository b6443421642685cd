"""Backtrack beside everything else that looks at history: replicas, failovers, clones of clones, a backup, restores."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.readings import Reading
from tests.support import PATIENCE_S

STEPS = 60


Model = dict[int, int]


def put(db: au.Cluster, rows: Model) -> au.Commit:
    table = db.table("readings", Reading)
    with db.transaction() as tx:
        for key, value in rows.items():
            tx.upsert(table, Reading(key, value))
    assert tx.committed is not None
    return tx.committed


def content(reader: au.Cluster | au.View, table: au.Table[Reading]) -> Model:
    return {row.id: row.value for row in reader.range(table)}


def seen(db: au.Cluster) -> Model:
    with db.view() as view:
        return content(view, db.table("readings", Reading))


class Walk:
    """A cluster, what it should hold now, and at every commit that was made."""

    def __init__(self, home: Path, seed: int) -> None:
        self.home, self.dice = home, random.Random(seed)
        self.db = au.open(home / "db", replicas=2, backup=home / "backup")
        self.db.create_table("readings", Reading)
        self.model: Model = {}
        self.moments: list[tuple[au.Commit, Model]] = []
        self.clones: list[tuple[au.Cluster, Model]] = []
        self.restored = 0

    def commit(self) -> None:
        rows = {self.dice.randrange(8): self.dice.randrange(1000) for _ in range(3)}
        commit = put(self.db, rows)
        self.model = {**self.model, **rows}
        self.moments.append((commit, self.model))

    def backtrack(self) -> None:
        commit, model = self.dice.choice(self.moments)
        with self.db.transaction() as late:
            late.upsert(self.db.table("readings", Reading), Reading(1, -1))
            done = self.db.backtrack(to=commit.time)
            if done.lsn == done.from_lsn:
                late.rollback()  # it was there already
            else:
                with pytest.raises(ex.HistoryChanged):
                    late.commit()
        self.model = model

    def replicas(self) -> None:
        table = self.db.table("readings", Reading)
        for name in self.db.instances[1:]:
            with self.db.instance(name).view(after=self.db.vdl, timeout=PATIENCE_S) as view:
                assert content(view, table) == self.model, name

    def failover(self) -> None:
        self.db.failover()

    def clone(self) -> None:
        if self.dice.random() < 0.5 or not self.moments:
            self.clones.append((self.db.clone(memory=True), self.model))
        else:
            commit, model = self.dice.choice(self.moments)
            self.clones.append((self.db.clone(memory=True, at=commit.time), model))

    def clone_lives(self) -> None:
        """A clone goes back, is written to and cloned, and its source does not notice; or the other way round."""
        if not self.clones:
            return
        index = self.dice.randrange(len(self.clones))
        clone, model = self.clones[index]
        assert seen(clone) == model
        before = clone.vdl
        commit = put(clone, {7: 7_777})
        second = clone.clone(memory=True)
        clone.backtrack(to=before)
        assert seen(clone) == model
        clone.backtrack(to=commit.time)
        assert seen(clone) == seen(second) == {**model, 7: 7_777}
        clone.close()
        assert seen(second) == {**model, 7: 7_777}
        self.clones[index] = (second, {**model, 7: 7_777})

    def restore(self) -> None:
        self.db.backup_now()
        self.restored += 1
        choices: list[tuple[au.Commit | None, Model]] = [(None, self.model), self.dice.choice(self.moments)]
        for number, (at, model) in enumerate(choices):
            path = self.home / f"restored-{self.restored}-{number}"
            with au.restore(self.home / "backup", path, at=None if at is None else at.lsn) as restored:
                assert seen(restored) == model
                # It has no more history than that; it begins one of its own.
                kept = put(restored, {100: 1})
                restored.wait()
                put(restored, {100: 2})
                restored.backtrack(to=kept.lsn)
                assert seen(restored) == {**model, 100: 1}

    def step(self) -> None:
        steps = [self.commit] * 8 + [self.backtrack] * 4 + [self.replicas] * 3
        steps += [self.clone, self.clone_lives, self.clone_lives, self.failover, self.restore]
        self.dice.choice(steps)()
        assert seen(self.db) == self.model

    def end(self) -> None:
        self.replicas()
        self.restore()
        for clone, model in self.clones:
            assert seen(clone) == model
            clone.close()
        self.db.close()
        with au.open(self.home / "db") as db:
            assert seen(db) == self.model
        assert not list(self.home.glob(".aurora-clone-*"))


@pytest.mark.parametrize("seed", [1, 2])
def test_a_random_walk_with_replicas_clones_and_restores(tmp_path: Path, seed: int) -> None:
    walk = Walk(tmp_path, seed)
    walk.commit()
    for _ in range(STEPS):
        walk.step()
    walk.end()
