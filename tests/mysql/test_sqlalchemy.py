"""SQLAlchemy's MySQL dialect: the ORM, the inspector and Alembic."""

import datetime as dt
import uuid
from decimal import Decimal

import pytest
import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from sqlalchemy import orm
from sqlalchemy.dialects import mysql

from tests.sql.interfaces.test_sqlalchemy import ENV, Mood

# The inspector warns about each line of SHOW CREATE TABLE that it cannot read.
pytestmark = pytest.mark.filterwarnings("error::sqlalchemy.exc.SAWarning")


@pytest.fixture
def engine(served, request):
    engine = sa.create_engine(served.url(scheme=f"mysql+{getattr(request, 'param', 'pymysql')}"))
    yield engine
    engine.dispose()


@pytest.mark.parametrize("engine", ["pymysql", "mysqldb", "mysqlconnector"], indirect=True)
def test_the_orm_stores_and_queries_related_objects(engine):
    class Base(orm.DeclarativeBase):
        pass

    class Author(Base):
        __tablename__ = "authors"
        id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
        name: orm.Mapped[str] = orm.mapped_column(sa.String(20), unique=True)
        mood: orm.Mapped[Mood]
        active: orm.Mapped[bool] = orm.mapped_column(default=True)
        books: orm.Mapped[list["Book"]] = orm.relationship(cascade="all, delete-orphan")

    class Book(Base):
        __tablename__ = "books"
        id: orm.Mapped[uuid.UUID] = orm.mapped_column(primary_key=True, default=uuid.uuid4)
        author: orm.Mapped[int] = orm.mapped_column(sa.ForeignKey("authors.id"))
        price: orm.Mapped[Decimal] = orm.mapped_column(sa.Numeric(6, 2))
        facts: orm.Mapped[dict] = orm.mapped_column(sa.JSON)
        added: orm.Mapped[dt.datetime] = orm.mapped_column(server_default=sa.func.now())

    Base.metadata.create_all(engine)
    with orm.Session(engine) as session:
        for name, mood, count in [("Ann", Mood.happy, 2), ("Bob", Mood.sad, 1)]:
            books = [Book(price=Decimal("1.5") * n, facts={"n": n, "tags": ["a"]}) for n in range(1, count + 1)]
            session.add(Author(name=name, mood=mood, books=books))
        session.commit()
        totals = sa.select(Author.mood, sa.func.sum(Book.price)).join(Book).group_by(Author.id).order_by(Author.mood)
        assert session.execute(totals).all() == [(Mood.sad, Decimal("1.5")), (Mood.happy, Decimal("4.5"))]
        wanted = Book.facts["n"].as_integer() == 2, Book.facts["tags", 0].as_string() == "a"
        book = session.scalars(sa.select(Book).where(*wanted).with_for_update()).one()
        assert (book.price, book.added.year > 2000) == (3, True)
        again = mysql.insert(Author).values(name="ANN", mood=Mood.sad)
        session.execute(again.on_duplicate_key_update(mood=again.inserted.mood))
        assert session.scalars(sa.select(Author.name).where(Author.mood == Mood.happy, Author.active)).all() == []
        with pytest.raises(sa.exc.IntegrityError), session.begin_nested():
            session.add(Author(name="bob", mood=Mood.sad))
        session.delete(session.get(Author, 1))
        assert session.scalar(sa.select(sa.func.count()).select_from(Book)) == 1
    Base.metadata.drop_all(engine)
    assert sa.inspect(engine).get_table_names() == []


def models(version):
    metadata = sa.MetaData()
    sa.Table(
        "users",
        metadata,
        sa.Column("id", mysql.BIGINT(unsigned=True), primary_key=True),
        sa.Column("email", sa.String(40 * version), nullable=False, unique=True, comment=f"version {version}"),
        sa.Column("mood", sa.Enum(Mood), server_default="happy"),
        sa.Column("age", sa.SmallInteger if version == 1 else sa.Integer, nullable=version == 1),
        sa.Column("active", sa.Boolean, server_default="1" if version == 1 else "0"),
        sa.Column("seen", sa.TIMESTAMP, server_default=sa.text("CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP")),
        sa.Column("notes", sa.Text) if version == 1 else sa.Column("facts", sa.JSON),
        sa.CheckConstraint("age >= 0", name="born"),
        comment="People",
    )
    sa.Table(
        "orders",
        metadata,
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("buyer", sa.ForeignKey("users.id", ondelete="CASCADE" if version == 1 else "SET NULL", name="of")),
        sa.Column("total", sa.Numeric(10, 2), server_default="0.00", index=version == 2),
    )
    return metadata


def test_the_inspector_reads_what_was_declared(engine, served):
    models(1).create_all(engine)
    served.db.sql("CREATE VIEW adults AS SELECT id FROM users WHERE age >= 18", dialect="mysql")
    inspector = sa.inspect(engine)
    assert (inspector.get_table_names(), inspector.get_view_names()) == (["orders", "users"], ["adults"])
    assert inspector.get_schema_names() == ["aurora", "information_schema", "mysql", "performance_schema"]
    columns = {column["name"]: column for column in inspector.get_columns("users")}
    assert (columns["id"]["type"].unsigned, columns["id"]["autoincrement"]) == (True, True)
    assert (columns["mood"]["type"].enums, columns["mood"]["default"]) == (["sad", "happy"], "'happy'")
    assert (columns["email"]["comment"], inspector.get_table_comment("users")) == ("version 1", {"text": "People"})
    assert [key["column_names"] for key in inspector.get_unique_constraints("users")] == [["email"]]
    assert inspector.get_check_constraints("users") == [{"name": "born", "sqltext": "(`age` >= 0)"}]
    [key] = inspector.get_foreign_keys("orders")
    assert (key["name"], key["referred_table"], key["options"]) == ("of", "users", {"ondelete": "CASCADE"})
    assert [column["name"] for column in inspector.get_columns("adults")] == ["id"]
    assert (inspector.has_table("users"), inspector.has_table("Users")) == (True, False)


def test_alembic_generates_migrations_and_then_finds_no_change(engine, tmp_path):
    config = Config(tmp_path / "alembic.ini")
    command.init(config, str(tmp_path / "scripts"))
    (tmp_path / "scripts" / "env.py").write_text(ENV.replace("include_schemas=True, ", ""))
    config = Config(tmp_path / "alembic.ini", attributes={"engine": engine})
    for version in (1, 2):
        config.attributes["models"] = models(version)
        command.revision(config, autogenerate=True)
        command.upgrade(config, "head")
        command.check(config)
        with engine.begin() as connection:
            connection.execute(sa.text("INSERT INTO users (email, age) VALUES (:email, 3)"), {"email": str(version)})
    command.downgrade(config, "-1")
    with engine.connect() as connection:
        rows = connection.execute(sa.text("SELECT id, active, notes FROM users ORDER BY id")).all()
    assert rows == [(1, 1, None), (2, 0, None)]
    command.downgrade(config, "base")
    assert sa.inspect(engine).get_table_names() == ["alembic_version"]
