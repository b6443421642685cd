"""The methods of ``Cluster`` that let SQL call Python functions."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from aurora_engine import _engine
from aurora_engine._query.sql_functions import define
from aurora_engine._util.arguments import invalid_option


def _sql_name(name: object) -> str:
    if not isinstance(name, str) or not name.isidentifier():
        raise invalid_option("name", "a name of letters, digits and underscores", repr(name))
    return name.lower()


class Functions(_engine.Cluster):
    """The Python functions of ``Cluster``."""

    def create_function(
        self,
        name: str,
        function: Callable[..., Any],
        *,
        parameters: Sequence[Any] | None = None,
        returns: Any = None,
        batch: bool | None = None,
        deterministic: bool = False,
    ) -> None:
        """Lets the SQL statements of this handle call a Python function. It replaces an earlier one of that name.

        The function is not stored, so views, defaults, indexes and stored routines cannot use it. A null argument gives
        null without a call, unless the parameter's type admits ``None``.

        Args:
            name: Its name in SQL, where case does not matter.
            function: Its annotations give the SQL types. A parameter without one takes any type.
            parameters: The types in place of the annotations, as Python types or SQL names.
            returns: The same for the result.
            batch: Whether it takes and returns ``pyarrow`` arrays, nulls included. By default it does if a parameter
                is annotated with an array class, such as ``pa.Int64Array``.
            deterministic: Whether equal arguments give equal results. ``WHERE id = f(1)`` can then search an index.
        """
        definition = define(function, parameters, returns, batch=batch, deterministic=deterministic)
        self._set_function(_sql_name(name), definition)

    def remove_function(self, name: str) -> bool:
        """Removes a function of ``create_function``, and returns whether there was one."""
        return self._set_function(_sql_name(name), None)
