"""The commands of the real ``psql`` print what they print for PostgreSQL."""

import re

import pytest

from tests.server.twins import twins_of

SAME = r"""
\d
\d customer
\d+ customer
\d sales."Order"
\d+ log
\d happy
\d sales.totals
\d ticket
\d customer_id_seq
\d sales."Order_id_seq"
\d customer_pkey
\d customer_lower
\d+ customer_recent
\dt
\dt sales.*
\di
\dv
\ds
\df
\df lpad
\dn
\dn+ sales
\dT
\dT+
\dT sales.*
\l shop
\du clerk
\dp
\dd
\ddp
\deu
\dD
\dy
\dRp
\des
\drds
\drg
\dRs
\dRp+
\dRs+
\dew
\det
\dE
\dl
\dm
\dP
\dx
\dX
\dO
\dconfig search_path
""".strip().splitlines()


@pytest.fixture(scope="module")
def twins(served_module):
    with twins_of(served_module) as both:
        yield both


@pytest.mark.parametrize("command", SAME)
def test_a_command_prints_the_same(twins, command):
    ours, theirs = (twins.attempt("psql", url, "-Xc", command) for url in (twins.ours, twins.theirs))
    assert "ERROR" not in theirs.stderr
    assert (ours.returncode, ours.stdout, ours.stderr) == (theirs.returncode, theirs.stdout, theirs.stderr)


@pytest.mark.parametrize("command", [r"\dt+", r"\di+", r"\dv+", r"\ds+", r"\l+ shop"])
def test_a_list_differs_only_in_its_sizes(twins, command):
    ours, theirs = (twins.psql(url, "--csv", "--command", command) for url in (twins.ours, twins.theirs))
    size = re.compile(r",\d+ (bytes|kB|MB),")
    assert size.search(ours)
    assert size.sub(",size,", ours) == size.sub(",size,", theirs)


def test_every_describing_command_runs(twins):
    kinds = "a A Ac Af Ao Ap b c config C d dp D E es et eu ew f F Fd Fp Ft g i l L m n o O p P rds rg Rp Rs"
    kinds += " s t T u v x X y"
    commands = [rf"\d{kind}{more}" for kind in kinds.split() for more in ("", "+")] + [r"\l+", r"\z", r"\dtS+"]
    done = twins.attempt("psql", twins.ours, "--no-psqlrc", input="\n".join(commands))
    assert [line for line in done.stderr.splitlines() if not line.startswith("Did not find")] == []


@pytest.mark.parametrize(
    "options", ["--analyze", "--analyze-in-stages", "--analyze-only --missing-stats-only --jobs=2"]
)
def test_vacuumdb_analyzes_every_table(twins, options):
    url = twins.new_database("ours")
    twins.query(url, "CREATE TABLE t AS SELECT 1 AS n")
    twins.run("vacuumdb", url, *options.split())
    assert twins.query(url, "SELECT tablename, attname FROM pg_stats") == [("t", "n")]


def test_a_view_is_shown_as_in_postgresql(twins):
    ours, theirs = (twins.psql(url, "--command", r"\sv happy") for url in (twins.ours, twins.theirs))
    assert "WHERE mood <> 'sad'::mood" in ours
    assert ours == theirs


def test_a_list_in_a_check_is_shown_as_in_postgresql(twins):
    query = "SELECT pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conname = 'parts_code_check'"
    assert twins.psql(twins.ours, "--command", query) == twins.psql(twins.theirs, "--command", query)


@pytest.mark.parametrize("options", ["", "(FORMAT csv, HEADER)", "(FORMAT binary)"])
def test_copy_moves_rows_through_a_file_of_the_client(twins, tmp_path, options):
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    twins.psql(twins.ours, "--command", rf"\copy log TO '{ours}' {options}")
    twins.psql(twins.theirs, "--command", rf"\copy log TO '{theirs}' {options}")
    assert ours.read_bytes() == theirs.read_bytes()
    script = rf"""
        BEGIN;
        CREATE TABLE copied AS SELECT * FROM log WHERE false;
        \copy copied FROM '{theirs}' {options}
        TABLE copied;
        ROLLBACK;
    """
    assert twins.psql(twins.ours, "--quiet", input=script) == twins.psql(twins.theirs, "--command", "TABLE log")


def test_a_vector_of_the_catalog_is_sent_in_binary(twins):
    statement = "COPY (SELECT indkey, indcollation FROM pg_index WHERE indexrelid = 'customer_recent'::regclass)"
    command = ["--command", f"{statement} TO STDOUT (FORMAT binary)"]
    assert twins.psql(twins.ours, *command, encoding="latin-1") == twins.psql(
        twins.theirs, *command, encoding="latin-1"
    )
