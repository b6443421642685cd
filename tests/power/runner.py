"""Records a scenario, examines cuts of the recordings, and gives the verdict."""

import json
import random
import textwrap
import time
from pathlib import Path

from tests.power.cuts import Cut, State, choose_cuts, states_after
from tests.power.machine import Machine, Outcome
from tests.power.task import LOST, PHASE, SHARES_FLUSH, Task
from tests.power.trace import Disks, Event, RecordingDisks, Report

_VERIFY_EVERY = 8
"""The independent verifier is slow, so it reads only some of the cuts."""
_CONTROL_CUTS = 32
"""Enough to meet the loss of a sabotaged database, however few cuts the others get."""
_SHOWN_LINES = 25


class Run:
    """One scenario, from empty disks."""

    def __init__(self, machine: Machine, seed: int, cuts: int, keep: Path | None) -> None:
        self._machine, self._scenario, self._keep = machine, machine.scenario, keep
        self._cuts = _CONTROL_CUTS if self._scenario.sabotage else cuts
        self._chance = random.Random(f"{seed} {self._scenario.name}")
        self._commits = self._examined = self._lost = self._failed = 0
        self._faults: list[str] = []

    def passes(self) -> bool:
        began = time.monotonic()
        state = State([self._machine.formatted_disk() for _ in range(self._scenario.disks)], {})
        for recording in range(self._scenario.recordings):
            if (trace := self._record(state, recording)) is None:
                break
            state = self._examine(state, trace)
        if self._scenario.sabotage and not self._lost:
            self._faults.append("this control must lose a commit, or the test could not detect a loss")
        if self._failed:
            self._faults.append(f"{self._failed} of the cuts failed")
        counts = f"{self._commits:5} commits {self._examined:4} cuts {self._lost:3} with a loss"
        verdict = f"FAILED: {'; '.join(self._faults)}" if self._faults else "ok"
        print(f"{self._scenario.name:24} {counts} {time.monotonic() - began:5.0f} s  {verdict}", flush=True)
        return not self._faults

    def _record(self, start: State, recording: int) -> list[Event] | None:
        """Runs the workload to its end. Returns its trace, unless it has failed."""
        scenario, seed = self._scenario, self._chance.getrandbits(32)
        task = Task(scenario.name, str(self._machine.scratch), "work", start.facts, seed, recording)
        with task.reports.open("w+b", buffering=0) as reports:
            disks = RecordingDisks(start.images, reports, scenario.error_rate, seed)
            outcome = self._machine.boot(disks, task)
            disks.collect_reports()
        self._commits += disks.commits
        if outcome.status:
            self._show(f"the workload of recording {recording + 1}", outcome)
            self._faults.append("the workload failed")
            return None
        if scenario.error_rate and not disks.errors:
            self._faults.append("no I/O error was injected")
        if scenario.must_share_flush and Report(SHARES_FLUSH, True) not in disks.trace:
            self._faults.append("the WALs shared no flush, which needs Linux 6.1")
        return disks.trace

    def _examine(self, start: State, trace: list[Event]) -> State:
        """Checks cuts of a trace. Returns one that has passed, for the next recording to start from."""
        cuts = choose_cuts(trace, self._cuts, self._chance)
        if self._scenario.sabotage:
            # The other cuts take time, and rarely show a loss.
            cuts = [cut for cut in cuts if isinstance(last := trace[cut.position - 1], Report) and last.is_commit]
        states = states_after(start, trace, cuts, self._scenario.file_system.superblock, self._chance)
        busy = []
        for cut, state in zip(cuts, states, strict=True):
            # After a cut of an open or a close, recovery has little to do.
            if self._check(cut, state) and state.facts.get(PHASE) not in (None, "open", "close"):
                busy.append(state)
        return self._chance.choice(busy or [start])

    def _check(self, cut: Cut, state: State) -> bool:
        self._examined += 1
        action = "check and verify" if self._examined % _VERIFY_EVERY == _VERIFY_EVERY // 2 else "check"
        task = Task(self._scenario.name, str(self._machine.scratch), action, state.facts)
        outcome = self._machine.boot(Disks(state.images), task)
        self._lost += outcome.status == LOST
        # A sabotaged database may also fail to open, but only a loss counts for its control.
        if outcome.status and not self._scenario.sabotage:
            self._failed += 1
            where = f"the cut at event {cut.position}, in the phase {state.facts.get(PHASE, 'mount')}"
            self._show(f"{where}, keeping {cut.survivors} of the cache", outcome)
            if self._keep and self._failed == 1:
                self._save(state, self._keep / self._scenario.name)
        return not outcome.status

    def _show(self, what: str, outcome: Outcome) -> None:
        end = "\n".join(outcome.output.splitlines()[-_SHOWN_LINES:])
        print(f"{self._scenario.name}: {what} failed:\n{textwrap.indent(end, '    ')}", flush=True)

    @staticmethod
    def _save(state: State, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        for disk, image in enumerate(state.images):
            image.save(folder / f"disk{disk}.img")
        (folder / "acknowledged.json").write_text(json.dumps(state.facts, indent=2))
        print(f"    The disks are in {folder}.", flush=True)
