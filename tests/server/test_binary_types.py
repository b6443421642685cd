"""The binary forms of the less common types, as a driver writes and reads them."""

import datetime as dt
from decimal import Decimal
from ipaddress import ip_interface, ip_network

import asyncpg

VALUES = [
    ("inet", ip_interface("1::2/64"), "1::2/64"),
    ("cidr[]", [ip_network("10.1.0.0/16")], "{10.1.0.0/16}"),
    ("varbit", asyncpg.BitString("101100111"), "101100111"),
    ("timetz", dt.time(1, 2, tzinfo=dt.timezone(dt.timedelta(hours=5))), "01:02:00+05"),
    ("numrange", asyncpg.Range(Decimal("1.5"), None), "[1.5,)"),
    ("daterange", asyncpg.Range(empty=True), "empty"),
    ("int4multirange", [asyncpg.Range(1, 2), asyncpg.Range(5, 7)], "{[1,2),[5,7)}"),
    ("tid", (1, 2), "(1,2)"),
    ("positive", 3, "3"),
    ("pair[]", [(1, ["x"]), (None, None)], '{"(1,{x})","(,)"}'),
]


async def test_each_value_arrives_and_comes_back(served):
    async with asyncpg.create_pool(served.url(), min_size=1, max_size=1, ssl=False) as pool:
        await pool.execute("CREATE DOMAIN positive AS int2 CHECK (VALUE > 0)")
        await pool.execute("CREATE TYPE pair AS (a positive, b text[])")
        for name, value, text in VALUES:
            assert tuple(await pool.fetchrow(f"SELECT $1::{name}, $1::{name}::text", value)) == (value, text)
