"""Chromium uses the console of a real cluster."""

from __future__ import annotations

import os
import re
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Locator, Page, expect

import aurora_engine as au
from aurora_engine.server import Server
from tests.cli.serving import ask, connect, serving
from tests.console.browser import chromium, confirm, go, log_in, visit
from tests.console.client import PASSWORD
from tests.distributed.deployment import up
from tests.s3 import S3, s3_error
from tests.support import remove

MARKUP = "<img src=x onerror=alert(1)><b>"
PAGES = ("Cluster", "Charts", "Queries", "SQL", "History")


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as launched:
        yield launched


def tile(page: Page, name: str) -> Locator:
    return page.get_by_role("region", name=name, exact=True)


def click(page: Page, name: str) -> None:
    page.get_by_role("button", name=name, exact=True).click()


def run(page: Page, sql: str, button: str = "Run") -> None:
    page.get_by_role("textbox", name="SQL").fill(sql)
    click(page, button)


def changed_rows(page: Page) -> Locator:
    return page.get_by_role("dialog").get_by_role("row").last.get_by_role("cell")


def tab_to(page: Page, target: Locator) -> None:
    expect(target).to_be_enabled()
    for _ in range(40):
        if target.evaluate("element => element === document.activeElement"):
            return
        page.keyboard.press("Tab")
    pytest.fail(f"the Tab key does not reach {target}")


@pytest.mark.slow
def test_an_operator_loses_a_zone_fails_over_and_backtracks(browser: Browser, tmp_path: Path) -> None:
    flags = ("--replicas", "1", "--console-port", "0", "--backup", str(tmp_path / "backup"))
    with (
        serving(tmp_path / "shop", *flags, password=PASSWORD) as served,
        visit(browser, served.announced["console_url"]) as page,
    ):

        def sql(statement: str) -> object:
            return ask(served.url, statement, password=PASSWORD)

        log_in(page, password="wrong")
        expect(page.get_by_role("alert")).to_contain_text("Password authentication failed")
        log_in(page)
        expect(tile(page, "Copies")).to_contain_text("6 of 6")
        expect(tile(page, "Backup")).to_contain_text("Running")

        click(page, "Take zone down: az2")
        expect(page.get_by_role("dialog")).to_contain_text("commits continue")
        page.get_by_label("For").select_option("3600")
        confirm(page, "Take down")
        expect(tile(page, "Copies")).to_contain_text("4 of 6")
        expect(tile(page, "Zone az2")).to_contain_text("unreachable")
        expect(tile(page, "Repairs")).to_contain_text("for 2 nodes to return")
        sql("CREATE TABLE accounts AS SELECT id, 100 AS balance FROM generate_series(1, 3) id")
        expect(page.get_by_role("listitem", name="az2/node3")).to_contain_text("LSNs behind")
        click(page, "Take down node az1/node1")
        expect(page.get_by_role("dialog")).to_contain_text("Commits will stop")
        confirm(page, "Cancel")
        expect(tile(page, "Write quorum")).to_contain_text("Met")

        click(page, "Bring it back now")
        expect(tile(page, "Copies")).to_contain_text("6 of 6")
        expect(page.get_by_role("listitem", name="az2/node3")).to_contain_text("up to date")
        expect(page.locator("#health")).to_have_text("Healthy")

        for node in list((tmp_path / "shop" / "az3").iterdir()):
            remove(node)
        for name in ("az3/node5", "az3/node6"):
            expect(page.get_by_role("main")).to_contain_text(f"Node repaired: {name}")
        expect(tile(page, "Copies")).to_contain_text("6 of 6")

        click(page, "Fail over")
        confirm(page, "Fail over")
        expect(page.get_by_role("listitem", name="instance-2")).to_contain_text("writer")
        go(page, "Charts")
        for mark in ("Failover: instance-2", "Fault started: az2"):
            expect(page.locator(".chart:visible").get_by_title(mark)).to_have_count(6)

        go(page, "History")
        click(page, "Take snapshot")
        page.get_by_label("Name").fill("good")
        confirm(page, "Take snapshot")
        sql("DELETE FROM accounts")
        click(page, "Backtrack to good")
        expect(changed_rows(page)).to_have_text([re.compile("^accounts"), "3", "0", "0"])
        assert sql("SELECT count(*) FROM accounts") == 0
        confirm(page, "Backtrack")
        assert sql("SELECT count(*) FROM accounts") == 3
        click(page, "Go forward again")
        confirm(page, "Go forward")
        assert sql("SELECT count(*) FROM accounts") == 0


@pytest.mark.slow
@pytest.mark.crash
def test_the_console_of_up_shows_a_zone_die_and_recover(browser: Browser, tmp_path: Path) -> None:
    with (
        up(tmp_path, "--trust", "--replicas", "1", "--console-port", "0") as (_, cluster),
        visit(browser, cluster["console_url"]) as page,
    ):
        page.get_by_label("Role").fill("admin")
        expect(page.get_by_label("Password")).to_be_hidden()
        page.keyboard.press("Enter")
        expect(tile(page, "Copies")).to_contain_text("6 of 6")
        zone = [cluster["pids"][name] for name in ("az3-a", "az3-b")]
        for pid in zone:
            os.kill(pid, signal.SIGSTOP)
        ask(cluster["url"], "CREATE TABLE t AS SELECT 1 AS n")
        expect(tile(page, "Copies")).to_contain_text("4 of 6")
        expect(page.locator("#health")).to_have_text("Degraded")
        for pid in zone:
            os.kill(pid, signal.SIGKILL)
        expect(page.locator("#health")).to_have_text("Healthy")
        expect(tile(page, "Zone az3").get_by_text("up to date")).to_have_count(2)

        click(page, "Fail over")
        confirm(page, "Fail over")
        expect(page.get_by_role("listitem", name="instance-2")).to_contain_text("writer")
        click(page, "Take snapshot")
        page.get_by_label("Name").fill("good")
        confirm(page, "Take snapshot")
        ask(cluster["url"], "DROP TABLE t")
        go(page, "History")
        click(page, "Backtrack to good")
        expect(page.get_by_role("list", name="Changed objects")).to_contain_text("restoredTable t")
        confirm(page, "Backtrack")
        assert ask(cluster["url"], "SELECT n FROM t") == 1
        click(page, "Go forward again")
        expect(page.get_by_role("list", name="Changed objects")).to_contain_text("removedTable t")
        confirm(page, "Go forward")


@pytest.mark.slow
def test_a_distributed_cluster_with_a_backup_in_s3_is_backtracked_twice(
    browser: Browser, s3: S3, tmp_path: Path
) -> None:
    with (
        up(tmp_path, "--trust", "--replicas", "1", "--console-port", "0", "--backup", s3.url()) as (_, cluster),
        visit(browser, cluster["console_url"]) as page,
    ):
        page.get_by_label("Role").fill("admin")
        page.keyboard.press("Enter")
        expect(tile(page, "Backup")).to_contain_text("restorable to")
        go(page, "SQL")
        run(page, "CREATE TABLE t (n int); SELECT aurora_snapshot('none'); INSERT INTO t VALUES (1)")
        expect(page.get_by_role("heading", name="INSERT 0 1")).to_be_visible()
        run(page, "SELECT aurora_snapshot('one'); INSERT INTO t VALUES (2), (3)")
        expect(page.get_by_role("heading", name="INSERT 0 2")).to_be_visible()

        go(page, "History")
        expect(page.get_by_role("main")).to_contain_text(f"from s3://{s3.bucket}/backup")
        expect(page.get_by_role("group", name="Snapshots").get_by_role("cell", name="yes")).to_have_count(2)
        for snapshot, removed in (("one", "2"), ("none", "1")):
            click(page, f"Backtrack to {snapshot}")
            expect(changed_rows(page)).to_have_text([re.compile("^t"), "0", "0", removed])
            confirm(page, "Backtrack")

        go(page, "Cluster")
        click(page, "Fail over")
        confirm(page, "Fail over")
        go(page, "History")
        ways = page.get_by_role("button", name="Go forward again")
        expect(ways).to_have_count(2)
        ways.last.click()
        expect(changed_rows(page)).to_have_text([re.compile("^t"), "3", "0", "0"])
        confirm(page, "Go forward")
        assert ask(cluster["url"], "SELECT count(*) FROM t") == 3


@pytest.mark.slow
def test_a_backup_that_s3_refuses_shows_and_recovers(browser: Browser, s3: S3, tmp_path: Path) -> None:
    with (
        au.open(tmp_path / "shop", backup=s3.url()) as db,
        db.serve(port=0, console_port=0, password=PASSWORD) as server,
        visit(browser, server.console_url) as page,
    ):
        log_in(page)
        expect(tile(page, "Backup")).to_contain_text("restorable to")
        s3.fault = lambda _: s3_error(403, "AccessDenied")
        db.sql("CREATE TABLE t AS SELECT 1 AS n")
        expect(page.locator("#health")).to_have_text("Degraded")
        expect(page.get_by_role("main")).to_contain_text("AccessDenied")
        s3.fault = lambda _: None
        expect(tile(page, "Backup")).to_contain_text("Running")
        expect(page.locator("#health")).to_have_text("Healthy")


def test_the_editor_runs_what_it_shows_and_keeps_it(browser: Browser, db: au.Cluster, server: Server) -> None:
    with visit(browser, server.console_url) as page:
        text, main = page.get_by_role("textbox", name="SQL"), page.get_by_role("main")

        def select(statement: str, part: str) -> None:
            text.fill(statement)
            text.press("Home")
            for _ in part:
                text.press("Shift+ArrowRight")
            expect(page.get_by_role("button", name="Run selection")).to_be_visible()

        log_in(page)
        go(page, "SQL")
        select("SELECT 1, 2", "SELECT 1")
        click(page, "Run selection")
        expect(page.get_by_role("cell")).to_have_text(["1"])
        for leave in (page.get_by_label("Database").last.click, page.go_back, partial(go, page, "Charts")):
            db.sql("INSERT INTO shared VALUES (50)")
            select("delete from shared where id=50", "delete from shared")
            leave()
            go(page, "SQL")
            with page.expect_response("**/api/sql"):
                click(page, "Run")
            assert db.sql("SELECT id FROM shared ORDER BY id").to_list() == [(1,), (2,)]

        run(page, "INSERT INTO shared SELECT generate_series(3, 3000); UPDATE shared SET note = '' RETURNING id")
        expect(page.get_by_role("heading", name="UPDATE 3000")).to_be_visible()
        expect(main).to_contain_text("Only the first 1,000 rows of 3,000 are shown")
        run(page, "CREATE SEQUENCE s; BEGIN; DELETE FROM shared; SELECT 1 / 0; COMMIT")
        expect(main.get_by_role("status")).to_contain_text(
            "Statement 4 of 5 failed. Statement 1 was committed. Statements 2 to 3 were rolled back. "
            "Statement 5 did not run."
        )
        run(page, "SELECT setval('s', 9)", "Analyze")
        expect(main.get_by_role("status")).to_contain_text("does not undo nextval or setval")

        page.get_by_label("Database").last.fill("other")
        page.reload()
        expect(text).to_have_value("SELECT setval('s', 9)")
        expect(page.get_by_label("Database").last).to_have_value("other")
        click(page, "Log out")
        expect(page.get_by_label("Role")).to_be_focused()
        log_in(page)
        expect(text).to_have_value("")


def test_a_dialog_acts_only_on_what_it_shows(browser: Browser, db: au.Cluster, server: Server) -> None:
    db.snapshot("good")
    with (
        visit(browser, server.console_url) as page,
        ThreadPoolExecutor() as pool,
        connect(server.url, password=PASSWORD) as waiter,
        closing(connect(server.url, user="ann", password=PASSWORD)) as holder,
    ):
        dialog = page.get_by_role("dialog")
        log_in(page)
        go(page, "Queries")
        holder.execute("SELECT pg_advisory_lock(1), pg_advisory_lock(2)")
        waiting = pool.submit(waiter.execute, "SELECT pg_advisory_lock(1)")
        page.get_by_role("button", name="Cancel statement").first.click()
        holder.execute("SELECT pg_advisory_unlock(1)")
        waiting.result()
        waiting = pool.submit(waiter.execute, "SELECT pg_advisory_lock(2)")
        expect(page.locator(".tree ul")).to_contain_text("pg_advisory_lock(2)")
        dialog.get_by_role("button", name="Cancel statement").click()
        expect(dialog).to_contain_text("has ended already")
        confirm(page, "Keep it")
        page.get_by_role("button", name="End connection").first.click()
        expect(dialog).to_contain_text("of ann")
        confirm(page, "End connection")
        waiting.result()

        go(page, "History")
        click(page, "Backtrack to good")
        expect(dialog).to_contain_text("No row would change")
        db.sql("INSERT INTO shared VALUES (3)")
        click(page, "Backtrack")
        expect(dialog).to_contain_text("has changed since the preview")
        expect(changed_rows(page)).to_have_text([re.compile("^shared"), "0", "0", "1"])
        assert db.sql("INSERT INTO shared SELECT max(id) + 1 FROM shared RETURNING id").to_list() == [(4,)]
        page.get_by_label("Also undo commits that arrive after this preview").check()
        confirm(page, "Backtrack")
        assert db.sql("SELECT count(*) FROM shared").to_list() == [(2,)]


def test_markup_is_text_on_every_page_and_fits_a_phone(browser: Browser, db: au.Cluster, server: Server) -> None:
    db.sql(f"""CREATE ROLE "{MARKUP}" SUPERUSER LOGIN PASSWORD '{PASSWORD}'""")
    db.sql(f"""CREATE TABLE "{MARKUP}" ("{MARKUP}" text PRIMARY KEY)""")
    db.snapshot("empty")
    db.sql(f"""INSERT INTO "{MARKUP}" VALUES ('{MARKUP}')""")
    with (
        visit(browser, server.console_url, viewport={"width": 360, "height": 700}, color_scheme="dark") as page,
        ThreadPoolExecutor() as pool,
        connect(server.url, password=PASSWORD) as waiter,
        connect(server.url, password=PASSWORD) as holder,
    ):

        def check(place: Locator, text: str = MARKUP) -> None:
            expect(place).to_contain_text(text)
            assert page.locator("img[src=x]").count() == 0
            assert page.evaluate("document.documentElement.scrollWidth") <= 360

        main = page.get_by_role("main")
        log_in(page, MARKUP, "wrong")
        check(page.get_by_role("alert"))
        log_in(page, MARKUP)
        check(main, "6 of 6")
        go(page, "Charts")
        check(main, "Volume size")

        go(page, "SQL")
        run(page, f'SELECT * FROM "{MARKUP}"')
        check(page.get_by_role("columnheader"))
        check(page.get_by_role("cell"))
        click(page, "Analyze")
        check(page.get_by_role("list", name="Plan"))
        run(page, f"SELECT '{MARKUP}'::int")
        check(page.get_by_role("alert"))

        holder.execute("BEGIN")
        holder.execute(f'DELETE FROM "{MARKUP}"')
        waiting = pool.submit(waiter.execute, f'SELECT * FROM "{MARKUP}" FOR UPDATE')
        go(page, "Queries")
        check(page.locator(".tree:visible ul"), f'SELECT * FROM "{MARKUP}" FOR UPDATE')
        check(page.get_by_role("group", name="Top statements"))
        page.get_by_role("button", name="End connection").first.click()
        check(page.get_by_role("dialog"))
        confirm(page, "End connection")
        assert waiting.result().rowcount == 1
        holder.close()

        go(page, "History")
        click(page, "Backtrack to empty")
        check(page.get_by_role("dialog"), f"{MARKUP}: {MARKUP}")


def test_the_keyboard_is_enough(browser: Browser, db: au.Cluster, server: Server) -> None:
    with visit(browser, server.console_url) as page:
        keys = page.keyboard
        expect(page.get_by_label("Role")).to_be_focused()
        keys.type("admin")
        keys.press("Tab")
        keys.type(f"{PASSWORD}\n")

        button = page.get_by_role("button", name="Take down node az1/node2")
        tab_to(page, button)
        # The focus stays while the page changes around it.
        with db.faults.node_down("az1-a"):
            expect(tile(page, "Copies")).to_contain_text("5 of 6")
        keys.press("Enter")
        expect(page.get_by_role("button", name="Cancel")).to_be_focused()
        keys.press("Escape")
        expect(button).to_be_focused()
        assert db.faults.active == ()

        tab_to(page, page.get_by_role("link", name="SQL"))
        keys.press("Enter")
        tab_to(page, page.get_by_role("textbox", name="SQL"))
        keys.type("SELECT pg_sleep(600)")
        keys.press("Control+Enter")
        tab_to(page, page.get_by_role("button", name="Cancel"))
        with connect(server.url, password=PASSWORD) as other:
            while not other.execute("SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'").rowcount:
                page.wait_for_timeout(50)
        keys.press("Enter")
        expect(page.get_by_role("alert")).to_contain_text("57014")


def test_an_ordinary_role_has_no_actions_and_is_logged_out(browser: Browser, db: au.Cluster, server: Server) -> None:
    db.snapshot("good")
    with visit(browser, server.console_url) as page:
        log_in(page, "ann")
        for name in PAGES:
            go(page, name)
            expect(page.get_by_role("button", name=re.compile("Take|Fail|acktrack|Delete|Preview"))).to_have_count(0)
        click(page, "Dark theme")
        page.reload()
        expect(page.get_by_role("cell", name="good")).to_be_visible()
        expect(page.locator("body")).to_have_css("background-color", "rgb(13, 18, 32)")
        db.sql("ALTER ROLE ann NOLOGIN")
        expect(page.get_by_role("alert")).to_contain_text("may no longer log in")
        assert "good" not in page.content()


def test_a_backtrack_past_a_new_password_keeps_the_login(browser: Browser, db: au.Cluster, server: Server) -> None:
    db.snapshot("early")
    db.sql("ALTER ROLE admin PASSWORD 'newer'")
    with visit(browser, server.console_url) as page:
        log_in(page, password="newer")
        go(page, "History")
        click(page, "Backtrack to early")
        expect(page.get_by_role("dialog")).to_contain_text("Roles and passwords stay as they are")
        confirm(page, "Backtrack")
        go(page, "Cluster")
        assert ask(server.url, "SELECT 1", password="newer") == 1
