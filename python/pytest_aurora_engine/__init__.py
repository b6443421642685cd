"""The pytest plugin. It gives every test its own database, cloned from a template.

```python
# conftest.py
@pytest.fixture(scope="session")
def aurora_fill():
    def fill(db):
        accounts = db.create_table("accounts", Account)
        with db.transaction() as tx:
            tx.insert(accounts, Account(1, "Ann"))

    return fill


# test_accounts.py
def test_it(aurora_db):
    accounts = aurora_db.table("accounts", Account)
```

The template is filled once per session, or once per pytest-xdist worker. Each test gets a clone in memory.
For PostgreSQL clients, ``aurora_url`` serves that clone.

pytest imports every installed plugin in every run. This one is outside ``aurora_engine``, so that only a run that uses
its fixtures loads the engine.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    import aurora_engine as au


@pytest.fixture(scope="session")
def aurora_fill() -> Callable[[au.Cluster], object]:
    """Returns the function that fills the template. Override it in ``conftest.py``; the default adds nothing."""
    return lambda _db: None


@pytest.fixture(scope="session")
def aurora_template(aurora_fill: Callable[[au.Cluster], object]) -> Iterator[au.Cluster]:
    """The template cluster that each test's database is cloned from. Tests must not change it."""
    import aurora_engine as au  # noqa: PLC0415 - see the module's docstring

    with au.open(memory=True, cache_bytes=16 << 20) as db:
        aurora_fill(db)
        yield db


@pytest.fixture
def aurora_db(aurora_template: au.Cluster) -> Iterator[au.Cluster]:
    """An in-memory clone of the template, for one test."""
    with aurora_template.clone(memory=True, cache_bytes=16 << 20) as db:
        yield db


@pytest.fixture
def aurora_url(aurora_db: au.Cluster) -> Iterator[str]:
    """The ``postgresql://`` URL of ``aurora_db``, on a free loopback port. It needs no password."""
    with aurora_db.serve(port=0, trust=True) as server:
        yield server.url
