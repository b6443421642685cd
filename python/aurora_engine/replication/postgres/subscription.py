"""What a subscription stores. Its definition is an object of SQL, and its progress is in the state of replication."""

from __future__ import annotations

import secrets
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial

from aurora_engine import _engine
from aurora_engine.exceptions import ReplicationChanged
from aurora_engine.replication import state
from aurora_engine.replication.postgres.source import Connect, rows

Changes = Mapping[str, str | None]


@dataclass(frozen=True, slots=True)
class Subscription:
    """A subscription of an open cluster, as it was defined when it was read."""

    cluster: _engine.Cluster
    oid: int
    database: str
    name: str
    publications: list[str]
    slot: str | None
    disable_on_error: bool
    digest: str | None
    """For a mirror: what it knows of its source's schema."""

    @staticmethod
    def all(cluster: _engine.Cluster) -> list[Subscription]:
        """Those of all databases."""
        return [Subscription(cluster, *definition) for definition in _engine.subscriptions(cluster)]

    @staticmethod
    def of(cluster: _engine.Cluster, oid: int) -> Subscription:
        """The one with an OID."""
        for one in Subscription.all(cluster):
            if one.oid == oid:
                return one
        raise ReplicationChanged("the subscription was dropped")

    @property
    def connect(self) -> Connect:
        """Opens a connection to its source."""
        return partial(_engine.PostgresLink.of, self.cluster, self.oid)

    def read(self) -> state.State:
        """Its entries."""
        return state.of_subscription(state.read(self.cluster), self.oid)

    def named(self, entries: Changes) -> list[tuple[str, str | None]]:
        """Gives entries the names that they have in the state of replication."""
        return [(state.subscription_name(self.oid, name), text) for name, text in entries.items()]

    def update(self, changes: Changes, expected: Changes) -> bool:
        """Stores entries if the others are as expected, and returns whether they were."""
        return _engine.update_replication_state(self.cluster, self.named(expected), self.named(changes))

    @contextmanager
    def batch(self) -> Iterator[_engine.SubscriptionBatch]:
        """Begins a transaction, and rolls it back unless the block commits it."""
        with closing(_engine.SubscriptionBatch(self.cluster, self.oid)) as batch:
            yield batch

    def uncopied_tables(self) -> list[tuple[str, str]]:
        """The schemas and names of the tables that wait for their copy. It forgets those that were dropped."""
        if "=i" not in (states := self.read().get(state.TABLES, "")):
            return []
        text = (
            "SELECT n.nspname, c.relname FROM pg_subscription_rel r JOIN pg_class c ON c.oid = r.srrelid "
            f"JOIN pg_namespace n ON n.oid = c.relnamespace WHERE r.srsubid = {self.oid} AND r.srsubstate = 'i'"
        )
        with self.batch() as batch:
            names = [(schema, name) for schema, name in rows(batch, text)]
        if not names:
            kept = " ".join(item for item in states.split() if not item.endswith("=i"))
            self.update({state.TABLES: kept or None}, {state.TABLES: states})
        return names


def new_run() -> str:
    """A text for ``state.RUN``. Storing it ends whoever works with the old one."""
    return secrets.token_hex(8)


def fence(entries: state.State) -> dict[str, str | None]:
    """What must be unchanged for a copy to commit. An applier that has moved on has left its changes out."""
    return {name: entries.get(name) for name in (state.RUN, state.POSITION)}
