"""The benchmark harness itself: what it calls met, how it pairs rounds, what it writes."""

import contextvars
import json
from pathlib import Path

import pytest

from benches import measure, mode, publish, queries, report, run, summary
from benches.groups import GROUPS, HEADLINE_GROUPS, SHAREABLE, select
from benches.peers import ROWS, own_row
from benches.report import ROOT, Budget, Row
from benches.tpch_sql import worst_row


def row(**changes):
    fields = {"group": "g", "what": "w", "ours": 50.0, "unit": "us", "peer_name": "p", "peer": 100.0, "ratio": 0.5}
    return Row(**{**fields, **changes})


@pytest.mark.parametrize(
    ("budget", "met"),
    [
        (Budget("<=", 0.5), True),
        (Budget("<=", 0.49), False),
        (Budget(">=", 0.5), True),
        (Budget(">=", 0.51), False),
        (Budget("<=", 50, "ours"), True),
        (Budget("<=", 49, "ours"), False),
        (None, None),
    ],
)
def test_a_budget_judges_the_ratio_or_our_figure(budget, met):
    assert row(budget=budget).met is met


@pytest.mark.parametrize("missing", [None, float("nan")])
def test_what_could_not_be_measured_is_not_met(missing):
    assert row(ratio=missing, budget=Budget("<=", 1)).met is False
    assert row(ours=None).met is False
    assert "failed" in row(ours=None).cells()


def test_the_table_has_a_line_for_each_row():
    lines = report.table(
        [row(budget=Budget("<=", 0.6)), row(ours=1_234_567.0, unit="/s", ratio=None, peer=None)]
    ).split("\n")
    assert [cell.strip() for cell in lines[0].split("|")[1:-1]] == report.HEADER
    assert [cell.strip() for cell in lines[2].split("|")[1:-1]] == [
        "w",
        "50 us",
        "p: 100 us",
        "0.50 x",
        "<= 0.6 x",
        "yes",
    ]
    assert [cell.strip() for cell in lines[3].split("|")[1:-1]] == ["w", "1,234,567 /s", "-", "-", "-", "-"]
    assert len({len(line) for line in lines}) == 1


def test_the_report_is_json_with_every_row(tmp_path):
    path = tmp_path / "report.json"
    rows = [row(budget=Budget("<=", 0.1)), row(ours=float("nan"))]
    report.write(path, rows, report.environment(tmp_path), {"rounds": 1})
    written = json.loads(path.read_text())
    assert [entry["met"] for entry in written["rows"]] == [False, None]
    assert written["rows"][1]["ours"] is None
    assert written["environment"]["cores"] >= 1


def test_the_ratio_shown_is_the_quotient_of_the_figures_shown():
    disputed = row(ours=2_227.0, peer=2_322.0, ratio=1.4, budget=Budget(">=", 1))
    assert disputed.cells()[3:] == ["0.96 x", ">= 1 x", "noisy"]
    assert disputed.met is False
    assert report.summary([disputed]) == "0 of 1 targets met; missed: w"


def test_the_file_system_is_named_as_it_is_mounted(tmp_path):
    mounted = {line.split()[2] for line in Path("/proc/mounts").read_text().splitlines()}
    assert report.environment(tmp_path)["filesystem"] in mounted


def test_prefixes_select_groups():
    assert select("commit,reads") == select("reads, commit,") == ["commit1", "commit16", "commit_async", "reads"]
    assert select(None) == list(GROUPS)
    with pytest.raises(ValueError, match="no group starts with 'raeds'"):
        select("commit,raeds")


def test_only_a_full_run_publishes_by_default():
    assert run.arguments([]).publish
    assert not run.arguments(["--no-publish"]).publish
    assert not run.arguments(["--only", "commit,random,tpch,shared"]).publish
    assert run.arguments(["--only", "commit,random,tpch,shared", "--readme"]).publish
    with pytest.raises(SystemExit):
        run.arguments(["--only", "commit16,reads", "--publish"])


@pytest.fixture
def checkout(tmp_path):
    for path in (publish.PAGE, publish.README):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text((ROOT / path).read_text())
    return tmp_path


def publish_run(checkout, monkeypatch, *argv):
    """Runs the harness with groups that measure nothing, and publishes its report."""
    rows = {name: [row(group=name, what=f"{name} row")] for name in GROUPS}
    choices = [summary.Choice(name, f"{name} row", "p", f"{name} row", in_readme=True) for name in HEADLINE_GROUPS]
    monkeypatch.setattr(summary, "CHOICES", choices)
    monkeypatch.setattr(run, "run_group", lambda name, context: rows[name])
    monkeypatch.setattr(run.os, "sync", lambda: None)
    saved = checkout / "report.json"
    assert run.main([*argv, "--no-publish", "--data", str(checkout / "data"), "--out", str(saved)]) == 0
    publish.publish(saved, checkout)
    return (checkout / publish.PAGE).read_text(), (checkout / publish.README).read_text()


def test_a_published_run_replaces_every_figure_and_names_the_groups_it_lacks(checkout, monkeypatch):
    page, readme = publish_run(checkout, monkeypatch)
    assert all(f"|{name} row|50 us|100 us|0.50 x|" in page for name in GROUPS)
    assert [name for name in GROUPS if f"| {name} row" in readme] == list(HEADLINE_GROUPS)
    assert "did not include" not in page

    page, readme = publish_run(checkout, monkeypatch, "--only", "commit,random,tpch,shared", "--volume-gb", "0.5")
    assert '`make bench ONLY=commit,random,tpch,shared BENCH_ARGS="--volume-gb 0.5"`' in page
    assert "busy row" not in page
    assert "`busy`" in next(line for line in page.splitlines() if "did not include" in line)
    assert all(page.count(part.marks[0]) == 1 for part in (*publish.PARTS, publish.SUMMARY))
    assert readme.count(publish.SUMMARY.marks[0]) == 1


def test_a_section_is_published_alone_and_names_its_own_run(checkout, monkeypatch):
    before, _ = publish_run(checkout, monkeypatch, "--rounds", "2")
    after, _ = publish_run(checkout, monkeypatch, "--only", "sql")
    [changed] = [part.text_in(after) for part in publish.PARTS if part.text_in(after) != part.text_in(before)]
    assert [name for name in GROUPS if f"|{name} row|" in changed] == ["sql_lookups", "sql_tpch"]
    assert "`make bench ONLY=sql`" in changed
    assert "--rounds 2" in publish.RUN.text_in(after)
    assert (before.count(" cores of "), after.count(" cores of ")) == (1, 2)
    assert "did not include" not in after


def test_the_published_summary_chart_and_readme_agree_with_the_detailed_tables():
    page, readme, chart = ((ROOT / path).read_text() for path in (publish.PAGE, publish.README, publish.CHART))
    derived = publish.summarised(page, readme)
    assert (derived[publish.PAGE], derived[publish.README]) == (page, readme)
    rows = publish.highlights(page)
    assert tuple(it.choice for it in rows) == summary.CHOICES
    assert all(it.label in chart and it.comparison.result in chart for it in rows)


def test_a_partial_run_refreshes_its_own_rows_of_the_summary_and_keeps_the_others(checkout):
    kept = [it for it in publish.highlights((ROOT / publish.PAGE).read_text()) if "serve" not in it.choice.group]
    rows = [
        Row("serve_tpcc", "TPC-C new orders, 8 clients", 7_700, "/min", "PostgreSQL", 100),
        Row("serve_tpch", "22 TPC-H queries at scale 1", 1, "ms", "PostgreSQL, untuned", 99),
        Row("serve_tpch", "22 TPC-H queries at scale 1", 1, "ms", "PostgreSQL", 66),
        Row("serve_shapes", "9 statements of web applications", 101, "us", "PostgreSQL", 100),
        Row("serve_shapes", "the worst of those that take over 1 ms, `any.name`", 27.5, "ms", "PostgreSQL", 0.5),
    ]
    report.write(checkout / "report.json", rows, {"cores": 2, "cpu": "x", "filesystem": "xfs"}, {"command": "c"})
    publish.publish(checkout / "report.json", checkout)
    for path in (publish.PAGE, publish.README, publish.CHART):
        text = (checkout / path).read_text()
        assert all(result in text for result in ("77.0 x faster", "66.0 x faster", "about equal", "55.0 x slower"))
        assert all(it.label in text and it.comparison.result in text for it in kept if it.choice.in_readme)


def test_shared_mode_runs_the_embedded_groups_and_is_never_published(checkout, monkeypatch):
    assert run.arguments(["--shared"]).groups == list(SHAREABLE)
    for flags in (["--publish"], ["--only", "clone"]):
        with pytest.raises(SystemExit):
            run.arguments(["--shared", *flags])
    with pytest.raises(ValueError, match="without --shared"):
        contextvars.copy_context().run(publish_run, checkout, monkeypatch, "--shared")


def test_shared_mode_lets_a_second_member_open_the_cluster(tmp_path):
    context = contextvars.copy_context()
    context.run(mode.SHARED.set, True)
    with context.run(mode.open_cluster, tmp_path / "db"), context.run(mode.open_cluster, tmp_path / "db") as second:
        assert len(second.instances) == 2


def test_a_resumed_run_repeats_only_what_failed_and_says_so(checkout, monkeypatch):
    publish_run(checkout, monkeypatch)
    rows, env, options = report.read(checkout / "report.json")
    kept = [row(group=it.group, what=it.what, ours=None if it.group == "clone" else 1) for it in rows]
    report.write(checkout / "report.json", kept, env, options)
    page, _ = publish_run(checkout, monkeypatch, "--resume")
    assert [name for name in GROUPS if f"|{name} row|50 us" in page] == ["clone"]
    assert report.read(checkout / "report.json")[2]["resumed"] == ["clone"]
    with pytest.raises(SystemExit, match="resume it with the same flags"):
        publish_run(checkout, monkeypatch, "--resume", "--rounds", "1")


def test_a_table_of_the_page_names_its_usual_peer_once_and_leaves_out_the_targets():
    rows = [
        row(group="reads", what="a", budget=Budget("<=", 0.6)),
        row(group="reads", what="a", peer_name="q"),
        row(group="reads", what="b", budget=Budget("<=", 0.4)),
        row(group="reads", what="c", ratio=0.7, budget=Budget("<=", 0.6)),
        row(group="reads", what="d", ours=None, peer=None),
    ]
    [part] = publish.parts_of({"reads"})
    page = publish.results(part, rows)
    assert page.splitlines()[-7:] == [
        "|Measurement|aurora-engine|p, or as named|Ratio|",
        "|---|---|---|---|",
        "|a|50 us|100 us|0.50 x|",
        "|||q: 100 us|0.50 x|",
        "|b|50 us|100 us|0.50 x|",
        "|c|50 us|100 us|0.50 x|",
        "|d|failed|||",
    ]


def test_a_run_without_the_headline_figures_changes_no_document(checkout, monkeypatch):
    with pytest.raises(ValueError, match="needs figures from tpch"):
        publish_run(checkout, monkeypatch, "--only", "commit,scan")
    assert all((checkout / path).read_text() == (ROOT / path).read_text() for path in (publish.PAGE, publish.README))


def test_a_document_without_marks_is_rejected():
    with pytest.raises(ValueError, match="lacks the marks"):
        publish.put_into("nothing", publish.PARTS[0], "")


def test_a_saved_report_is_read_back(tmp_path):
    rows = [row(budget=Budget("<=", 0.1)), row(peer=None, ratio=None)]
    report.write(tmp_path / "report.json", rows, {"cores": 2}, {"rounds": 1})
    assert report.read(tmp_path / "report.json") == (rows, {"cores": 2}, {"rounds": 1})


def test_rounds_take_turns_and_the_first_one_warms_up():
    order = []
    slots = {name: lambda name=name: order.append(name) for name in "abc"}
    results = measure.interleave(slots, 3)
    assert "".join(order) == "abcbcacababc"
    assert {name: len(values) for name, values in results.items()} == {"a": 3, "b": 3, "c": 3}


def test_neither_side_of_a_timed_query_always_runs_first():
    order = []
    queries.timed_pairs(lambda: order.append("a"), lambda: order.append("b"), 4)
    assert "".join(order) == "ab" * queries.WARM_UPS + "baabbaab"


def test_the_worst_query_has_the_highest_ratio_and_not_the_longest_time():
    worst = worst_row("g", "the worst", {1: 9.0, 2: 0.5}, "p", {1: 3.0, 2: 0.125})
    assert (worst.what, worst.ours, worst.peer, worst.ratio) == ("the worst, Q2", 500, 125, 4)


def test_a_ratio_is_the_median_of_those_within_a_round():
    assert measure.paired_ratio([10, 100, 30], [10, 50, 10]) == 2


def test_a_sample_summarises_latencies():
    sample = measure.Sample.of([n * 1_000 for n in range(100, 0, -1)], 2.0)
    assert (sample.rate, sample.p50_us, sample.p99_us, sample.count) == (50, 51, 100, 100)
    assert measure.Sample.of([], 1.0).rate == 0


def test_an_error_in_a_thread_is_raised_by_the_one_who_measures():
    def fail(n):
        raise ValueError("no")

    with pytest.raises(ValueError, match="no"):
        measure.run_threads([fail, lambda n: None], 0.01)


def test_threads_never_meet_on_a_row():
    for threads in (1, 3, 16):
        rows = [{own_row(thread, threads, n) for n in range(3 * ROWS)} for thread in range(threads)]
        assert sum(map(len, rows)) == len(set.union(*rows))
        assert max(map(max, rows)) < ROWS


def test_every_group_is_a_module():
    assert sorted(path.stem for path in (ROOT / "benches/groups").rglob("[!_]*.py")) == sorted(GROUPS)
