"""A storage node has the same name wherever a user sees it."""

import re

import aurora_engine as au


def test_a_fault_on_an_alias_names_the_node_as_the_status_does() -> None:
    with au.open(memory=True) as db:
        name = db.status().nodes[2].path
        with db.faults.node_down(db.faults.nodes[2]):
            assert db.faults.active == (f"node down at {name}",)
            status = db.status()
        assert {event.who for event in db.events() if event.what.startswith("fault")} == {name}
    assert re.search(rf"^  node +{name} +az2 +unreachable", repr(status), re.MULTILINE)
    assert not re.search(r"node \d|az\d-[a-z]", repr(status) + status._repr_html_())
