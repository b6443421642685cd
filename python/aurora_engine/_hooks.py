"""Registers the callables and classes that the compiled module uses, so that it imports none by name."""

from __future__ import annotations

from aurora_engine import _engine
from aurora_engine._query.load_sources import stored_stream
from aurora_engine._query.notebook import scan_html, sql_html, table_html
from aurora_engine._query.numpy import to_numpy
from aurora_engine._query.pandas import apparent_class, empty_manager, named_row, to_pandas
from aurora_engine._query.partitions import Partitions
from aurora_engine._query.sql_hints import add_hint
from aurora_engine._query.sql_results import format_table, to_arrow, to_polars
from aurora_engine._schema.constraints import Check, ForeignKey
from aurora_engine._schema.defaults import makers
from aurora_engine._schema.native import NumberEncoder, address_text, decoders, encoder
from aurora_engine._schema.rows import part_class, row_class
from aurora_engine._schema.types import stored_type
from aurora_engine._util.deep_json import load_deep_json
from aurora_engine._util.exact_json import dump_json, load_exact_json
from aurora_engine._util.progress import late_bar
from aurora_engine._util.special_times import SpecialTime, special_time
from aurora_engine.aio._loop import cancelable_future, operation_future
from aurora_engine.aio.reads import change_schema_in, restore_in, scan_in, sql_in_transaction
from aurora_engine.cluster.schema_editor import SchemaEditor
from aurora_engine.history.diff import restoration
from aurora_engine.history.records import Snapshot

_engine.register_hooks(
    {
        "check_class": Check,
        "foreign_key_class": ForeignKey,
        "snapshot_class": Snapshot,
        "row_class": row_class,
        "part_class": part_class,
        "stored_type": stored_type,
        "default_makers": makers,
        "plain_stream": stored_stream,
        "progress_bar": late_bar,
        "restoration": restoration,
        "cancelable_future": cancelable_future,
        "operation_future": operation_future,
        "async_scan": scan_in,
        "async_sql": sql_in_transaction,
        "async_restore_rows": restore_in,
        "async_change_schema": change_schema_in,
        "schema_editor": SchemaEditor,
        "to_numpy": to_numpy,
        "to_pandas": to_pandas,
        "table_html": table_html,
        "scan_html": scan_html,
        "sql_table": format_table,
        "sql_html": sql_html,
        "sql_apparent_class": apparent_class,
        "sql_empty_manager": empty_manager,
        "sql_named_row": named_row,
        "add_sql_hint": add_hint,
        "native_encoder": encoder,
        "number_encoder": NumberEncoder,
        "native_decoders": decoders,
        "address_text": address_text,
        "sql_to_arrow": to_arrow,
        "sql_to_polars": to_polars,
        "partitions": Partitions,
        "load_deep_json": load_deep_json,
        "load_exact_json": load_exact_json,
        "dump_json": dump_json,
        "special_time": special_time,
        "special_time_class": SpecialTime,
    }
)
