"""Migrate a SQLAlchemy application with Alembic: apply a migration, roll a failed one back, and backtrack a wrong one.

Run ``python examples/migrations.py``. It needs ``sqlalchemy`` and ``alembic``.
"""

from __future__ import annotations

import enum
import tempfile
from collections.abc import Callable

import sqlalchemy as sa
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import orm


class Status(enum.Enum):
    """The state of an order."""

    open = 1
    paid = 2


class Base(orm.DeclarativeBase):
    """The application's models, as they are after the second migration."""


class Order(Base):
    """An order."""

    __tablename__ = "orders"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    email: orm.Mapped[str] = orm.mapped_column(sa.String(80), index=True)
    status: orm.Mapped[Status] = orm.mapped_column(server_default="open")


def create_orders(op: Operations) -> None:
    """The first migration."""
    op.create_table(
        "orders", sa.Column("id", sa.Integer, primary_key=True), sa.Column("email", sa.Text, nullable=False)
    )
    op.execute("INSERT INTO orders (email) VALUES ('ann@example.com'), ('bob@example.com'), ('ann@example.com')")


def add_status(op: Operations) -> None:
    """The second migration."""
    status = sa.Enum(Status)
    status.create(op.get_bind())
    op.add_column("orders", sa.Column("status", status, nullable=False, server_default="open"))
    op.alter_column("orders", "email", type_=sa.String(80))
    op.create_index("ix_orders_email", "orders", ["email"])


def one_order_per_customer(op: Operations) -> None:
    """Fails in its second step, because Ann has two orders."""
    op.add_column("orders", sa.Column("note", sa.Text))
    op.create_unique_constraint("one_per_customer", "orders", ["email"])


def drop_emails(op: Operations) -> None:
    """Succeeds, and loses data that no downgrade can restore."""
    op.drop_column("orders", "email")


def migrate(engine: sa.Engine, migration: Callable[[Operations], None]) -> None:
    """Runs a migration in one transaction, as ``alembic upgrade`` does."""
    with engine.begin() as connection:
        migration(Operations(MigrationContext.configure(connection)))


def report(engine: sa.Engine, when: str) -> None:
    """Prints the columns, and what ``alembic revision --autogenerate`` would find."""
    with engine.connect() as connection:
        columns = [column["name"] for column in sa.inspect(connection).get_columns("orders")]
        differences = compare_metadata(MigrationContext.configure(connection), Base.metadata)
    print(f"{when}: {', '.join(columns)}; differences from the models: {len(differences)}")


def main(directory: str) -> None:
    """Runs four migrations, of which two are undone."""
    engine = sa.create_engine(f"aurora:///{directory}")
    migrate(engine, create_orders)
    migrate(engine, add_status)
    report(engine, "migrated")

    try:
        migrate(engine, one_order_per_customer)
    except sa.exc.IntegrityError:
        report(engine, "rolled back")

    with engine.connect() as connection:
        connection.execute(sa.text("SELECT aurora_snapshot('before-migration')"))
    migrate(engine, drop_emails)
    report(engine, "after the mistake")
    with engine.connect() as connection:
        connection.execute(sa.text("SELECT aurora_backtrack('before-migration')"))
    report(engine, "backtracked")

    with orm.Session(engine) as session:
        print("emails:", [order.email for order in session.scalars(sa.select(Order).order_by(Order.id))])
    engine.dispose()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(f"{temporary}/shop")
