"""Converts lists and arrays of numbers to the bytes that a vector column stores."""

from __future__ import annotations

import re
from typing import Any

from aurora_engine import _engine
from aurora_engine.exceptions import AuroraError, TypeMismatch, ValueOutOfRange

VECTOR_TYPE = re.compile(r"(vector|halfvec|sparsevec)(?:\((\d+)\))?")
_NUMPY_TYPES = {"vector": "<f4", "halfvec": "<f2"}


class VectorEncoder:
    """Converts the values of one column."""

    def __init__(self, column: str, sql_type: str) -> None:
        self._column, self._sql_type = column, sql_type
        self._numpy_type = _NUMPY_TYPES.get(sql_type.partition("(")[0])

    def __call__(self, value: Any) -> bytes:
        """Returns what the column stores for a sequence of numbers, for its text, or for the stored bytes."""
        is_numbers = getattr(getattr(value, "dtype", None), "kind", None) in ("f", "i", "u")
        if self._numpy_type and is_numbers and value.ndim == 1 and type(value).__name__ == "ndarray":
            value = value.astype(self._numpy_type, copy=False).tobytes()
        try:
            return _engine.sql_vector_of(value, self._sql_type)
        except AuroraError as error:
            kind = TypeMismatch if error.sqlstate == "42804" else ValueOutOfRange
            message = f'column "{self._column}": {error.message}'
            raise kind(message, column=self._column, expected=self._sql_type) from None

    def arrow(self, arrow: Any, values: Any) -> Any:
        """Converts a chunked array of lists or of text."""
        return arrow.chunked_array([self._chunk(arrow, chunk) for chunk in values.chunks], arrow.large_binary())

    def _chunk(self, arrow: Any, lists: Any) -> Any:
        if lists.type == arrow.large_binary():
            return lists
        numbers = lists.flatten() if self._numpy_type and hasattr(lists, "value_lengths") else None
        if numbers is None or numbers.null_count or not arrow.types.is_floating(numbers.type):
            return arrow.array([None if it is None else self(it) for it in lists.to_pylist()], arrow.large_binary())
        import numpy as np  # noqa: PLC0415 - an optional dependency

        data = numbers.to_numpy().astype(self._numpy_type, copy=False)
        offsets = np.zeros(len(lists) + 1, np.int64)
        lengths = lists.value_lengths().fill_null(0).to_numpy()
        np.cumsum(lengths, out=offsets[1:])
        # The table checks every vector. These samples give the common mistake, a wrong length, a clear error.
        for length in np.unique(lengths[lengths > 0]):
            self(np.zeros(length))
        valid = arrow.array(lists.is_valid().to_numpy(zero_copy_only=False)).buffers()[1]
        buffers = [valid, arrow.py_buffer(offsets * data.itemsize), arrow.py_buffer(data)]
        return arrow.Array.from_buffers(arrow.large_binary(), len(lists), buffers)
