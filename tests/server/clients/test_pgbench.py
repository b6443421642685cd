"""pgbench creates its tables and runs its built-in scripts."""

import pytest

from tests.support import QUICK

TOTALS = """
    SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers),
        (SELECT sum(bbalance) FROM pgbench_branches), count(*), sum(delta) FROM pgbench_history"""


def pgbench(served, *arguments):
    done = served.run("pgbench", *arguments)
    assert (done.returncode, "error" in done.stderr) == (0, False), done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def bank(served_module):
    pgbench(served_module, "--initialize", *([] if QUICK else ["--foreign-keys"]))
    return served_module


def test_the_default_script_keeps_the_balances_in_step(bank):
    for number, protocol in enumerate(["simple", "extended", "prepared"]):
        # The first run vacuums, and empties the history.
        vacuum = ["--no-vacuum"] if number else []
        assert "processed: 20/20" in pgbench(bank, "--client=2", "--transactions=10", f"--protocol={protocol}", *vacuum)
    with bank.connect() as connection:
        *balances, count, total = connection.execute(TOTALS).fetchone()
    assert (balances, count) == ([total] * 3, 60)


@pytest.mark.parametrize("protocol", ["simple", "extended", "prepared"])
@pytest.mark.parametrize("script", ["select-only", "simple-update"])
def test_the_other_scripts_run(bank, script, protocol):
    options = ["--no-vacuum", "--client=2", "--transactions=5", f"--protocol={protocol}", f"--builtin={script}"]
    assert "processed: 10/10" in pgbench(bank, *options)
