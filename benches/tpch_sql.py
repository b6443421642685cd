"""The tables and the 22 questions of TPC-H, with its validation parameters, in SQL that all three engines accept."""

from statistics import geometric_mean
from typing import Any

from benches.report import Row

KEYS = {
    "region": ("r_regionkey",),
    "nation": ("n_nationkey",),
    "supplier": ("s_suppkey",),
    "customer": ("c_custkey",),
    "part": ("p_partkey",),
    "partsupp": ("ps_partkey", "ps_suppkey"),
    "orders": ("o_orderkey",),
    "lineitem": ("l_orderkey", "l_linenumber"),
}

_NET = "l_extendedprice * (1 - l_discount)"


def _within(column: str, start: str, length: str) -> str:
    return f"{column} >= date '{start}' and {column} < date '{start}' + interval '{length}'"


def _brand(brand: int, size: str, containers: tuple[str, ...], quantity: int, size_max: int) -> str:
    names = ", ".join(f"'{size} {container}'" for container in containers)
    return (
        f"(p_brand = 'Brand#{brand}' and p_container in ({names}) and l_quantity between {quantity} and "
        f"{quantity + 10} and p_size between 1 and {size_max})"
    )


_EUROPE = """partsupp join supplier on s_suppkey = ps_suppkey join nation on n_nationkey = s_nationkey
    join region on r_regionkey = n_regionkey and r_name = 'EUROPE'"""
_GERMANY = """partsupp join supplier on s_suppkey = ps_suppkey
    join nation on n_nationkey = s_nationkey and n_name = 'GERMANY'"""
_ORDERED = "customer join orders on o_custkey = c_custkey join lineitem on l_orderkey = o_orderkey"
_CODES = "substring(c_phone, 1, 2) in ('13', '31', '23', '29', '30', '18', '17')"

QUERIES = {
    1: f"""select l_returnflag, l_linestatus, sum(l_quantity), sum(l_extendedprice), sum({_NET}),
        sum({_NET} * (1 + l_tax)), avg(l_quantity), avg(l_extendedprice), avg(l_discount), count(*)
        from lineitem where l_shipdate <= date '1998-12-01' - interval '90 days' group by 1, 2 order by 1, 2""",
    2: f"""select s_acctbal, s_name, n_name, p_partkey, p_mfgr, s_address, s_phone, s_comment
        from {_EUROPE} join part on p_partkey = ps_partkey
        where p_size = 15 and p_type like '%BRASS'
        and ps_supplycost = (select min(ps_supplycost) from {_EUROPE} where ps_partkey = p_partkey)
        order by 1 desc, 3, 2, 4 limit 100""",
    3: f"""select l_orderkey, sum({_NET}), o_orderdate, o_shippriority from {_ORDERED}
        where c_mktsegment = 'BUILDING' and o_orderdate < date '1995-03-15' and l_shipdate > date '1995-03-15'
        group by 1, 3, 4 order by 2 desc, 3 limit 10""",
    4: f"""select o_orderpriority, count(*) from orders where {_within("o_orderdate", "1993-07-01", "3 months")}
        and exists (select 1 from lineitem where l_orderkey = o_orderkey and l_commitdate < l_receiptdate)
        group by 1 order by 1""",
    5: f"""select n_name, sum({_NET}) from {_ORDERED}
        join supplier on s_suppkey = l_suppkey and s_nationkey = c_nationkey
        join nation on n_nationkey = s_nationkey join region on r_regionkey = n_regionkey
        where r_name = 'ASIA' and {_within("o_orderdate", "1994-01-01", "1 year")} group by 1 order by 2 desc""",
    6: f"""select sum(l_extendedprice * l_discount) from lineitem
        where {_within("l_shipdate", "1994-01-01", "1 year")} and l_discount between 0.05 and 0.07
        and l_quantity < 24""",
    7: f"""select seller.n_name, buyer.n_name, extract(year from l_shipdate), sum({_NET})
        from {_ORDERED} join supplier on s_suppkey = l_suppkey
        join nation seller on seller.n_nationkey = s_nationkey join nation buyer on buyer.n_nationkey = c_nationkey
        where (seller.n_name = 'FRANCE' and buyer.n_name = 'GERMANY'
            or seller.n_name = 'GERMANY' and buyer.n_name = 'FRANCE')
        and l_shipdate between date '1995-01-01' and date '1996-12-31' group by 1, 2, 3 order by 1, 2, 3""",
    8: f"""select extract(year from o_orderdate),
        sum(case when seller.n_name = 'BRAZIL' then {_NET} else 0 end) / sum({_NET})
        from {_ORDERED} join part on p_partkey = l_partkey join supplier on s_suppkey = l_suppkey
        join nation seller on seller.n_nationkey = s_nationkey join nation buyer on buyer.n_nationkey = c_nationkey
        join region on r_regionkey = buyer.n_regionkey
        where r_name = 'AMERICA' and o_orderdate between date '1995-01-01' and date '1996-12-31'
        and p_type = 'ECONOMY ANODIZED STEEL' group by 1 order by 1""",
    9: f"""select n_name, extract(year from o_orderdate), sum({_NET} - ps_supplycost * l_quantity)
        from lineitem join part on p_partkey = l_partkey join supplier on s_suppkey = l_suppkey
        join partsupp on ps_partkey = l_partkey and ps_suppkey = l_suppkey
        join orders on o_orderkey = l_orderkey join nation on n_nationkey = s_nationkey
        where p_name like '%green%' group by 1, 2 order by 1, 2 desc""",
    10: f"""select c_custkey, c_name, sum({_NET}), c_acctbal, n_name, c_address, c_phone, c_comment
        from {_ORDERED} join nation on n_nationkey = c_nationkey
        where {_within("o_orderdate", "1993-10-01", "3 months")} and l_returnflag = 'R'
        group by 1, 2, 4, 5, 6, 7, 8 order by 3 desc limit 20""",
    11: f"""select ps_partkey, sum(ps_supplycost * ps_availqty) from {_GERMANY} group by 1
        having sum(ps_supplycost * ps_availqty) > (select sum(ps_supplycost * ps_availqty) * 0.0001 from {_GERMANY})
        order by 2 desc, 1""",
    12: f"""select l_shipmode, sum(case when o_orderpriority in ('1-URGENT', '2-HIGH') then 1 else 0 end),
        sum(case when o_orderpriority not in ('1-URGENT', '2-HIGH') then 1 else 0 end)
        from orders join lineitem on l_orderkey = o_orderkey
        where l_shipmode in ('MAIL', 'SHIP') and l_commitdate < l_receiptdate and l_shipdate < l_commitdate
        and {_within("l_receiptdate", "1994-01-01", "1 year")} group by 1 order by 1""",
    13: """select placed, count(*) from (
            select count(o_orderkey) as placed from customer
            left join orders on o_custkey = c_custkey and o_comment not like '%special%requests%' group by c_custkey
        ) as customers group by 1 order by 2 desc, 1 desc""",
    14: f"""select 100.00 * sum(case when p_type like 'PROMO%' then {_NET} else 0 end) / sum({_NET})
        from lineitem join part on p_partkey = l_partkey where {_within("l_shipdate", "1995-09-01", "1 month")}""",
    15: f"""with revenue as (
            select l_suppkey, sum({_NET}) as total from lineitem
            where {_within("l_shipdate", "1996-01-01", "3 months")} group by 1
        ) select s_suppkey, s_name, s_address, s_phone, total from supplier join revenue on l_suppkey = s_suppkey
        where total = (select max(total) from revenue) order by 1""",
    16: """select p_brand, p_type, p_size, count(distinct ps_suppkey) from partsupp join part on p_partkey = ps_partkey
        where p_brand <> 'Brand#45' and p_type not like 'MEDIUM POLISHED%' and p_size in (49, 14, 23, 45, 19, 3, 36, 9)
        and ps_suppkey not in (select s_suppkey from supplier where s_comment like '%Customer%Complaints%')
        group by 1, 2, 3 order by 4 desc, 1, 2, 3""",
    17: """select sum(l_extendedprice) / 7.0 from lineitem join part on p_partkey = l_partkey
        where p_brand = 'Brand#23' and p_container = 'MED BOX'
        and l_quantity < (select 0.2 * avg(l_quantity) from lineitem where l_partkey = p_partkey)""",
    18: f"""select c_name, c_custkey, o_orderkey, o_orderdate, o_totalprice, sum(l_quantity) from {_ORDERED}
        where o_orderkey in (select l_orderkey from lineitem group by 1 having sum(l_quantity) > 300)
        group by 1, 2, 3, 4, 5 order by 5 desc, 4 limit 100""",
    19: f"""select sum({_NET}) from lineitem join part on p_partkey = l_partkey
        where l_shipmode in ('AIR', 'AIR REG') and l_shipinstruct = 'DELIVER IN PERSON'
        and ({_brand(12, "SM", ("CASE", "BOX", "PACK", "PKG"), 1, 5)}
            or {_brand(23, "MED", ("BAG", "BOX", "PKG", "PACK"), 10, 10)}
            or {_brand(34, "LG", ("CASE", "BOX", "PACK", "PKG"), 20, 15)})""",
    20: f"""select s_name, s_address from supplier join nation on n_nationkey = s_nationkey
        where n_name = 'CANADA' and s_suppkey in (
            select ps_suppkey from partsupp
            where ps_partkey in (select p_partkey from part where p_name like 'forest%') and ps_availqty > (
                select 0.5 * sum(l_quantity) from lineitem where l_partkey = ps_partkey and l_suppkey = ps_suppkey
                and {_within("l_shipdate", "1994-01-01", "1 year")})
        ) order by 1""",
    21: """select s_name, count(*) from supplier join nation on n_nationkey = s_nationkey
        join lineitem late on late.l_suppkey = s_suppkey join orders on o_orderkey = late.l_orderkey
        where o_orderstatus = 'F' and late.l_receiptdate > late.l_commitdate and n_name = 'SAUDI ARABIA'
        and exists (select 1 from lineitem other
            where other.l_orderkey = late.l_orderkey and other.l_suppkey <> late.l_suppkey)
        and not exists (select 1 from lineitem other where other.l_orderkey = late.l_orderkey
            and other.l_suppkey <> late.l_suppkey and other.l_receiptdate > other.l_commitdate)
        group by 1 order by 2 desc, 1 limit 100""",
    22: f"""select substring(c_phone, 1, 2), count(*), sum(c_acctbal) from customer
        where {_CODES} and c_acctbal > (select avg(c_acctbal) from customer where c_acctbal > 0 and {_CODES})
        and not exists (select 1 from orders where o_custkey = c_custkey) group by 1 order by 1""",
}


def same_rows(ours: list[tuple[object, ...]], theirs: list[tuple[object, ...]]) -> bool:
    """Compare two answers in order. DuckDB divides and averages in floats, so those are compared to nine digits."""

    def same(a: object, b: object) -> bool:
        return a is not None and abs(float(str(a)) - b) <= abs(b) * 1e-9 if isinstance(b, float) else a == b

    pairs = zip(ours, theirs, strict=False)
    return len(ours) == len(theirs) and all(same(a, b) for row, other in pairs for a, b in zip(row, other, strict=True))


def mean_row(group: str, what: str, ours: dict[int, float], name: str, theirs: dict[int, float], **fields: Any) -> Row:
    """Return the row for the geometric means of the seconds that each query has taken us and a peer."""
    mean, peer = (geometric_mean(times.values()) * 1e3 for times in (ours, theirs))
    note = ", ".join(f"Q{number} {ours[number] / theirs[number]:.2g} x" for number in ours)
    return Row(group, what, mean, "ms", name, peer, mean / peer, note=note, **fields)


def worst_row(group: str, what: str, ours: dict[int, float], name: str, theirs: dict[int, float], **fields: Any) -> Row:
    """Return the row for the query with the highest ratio of our seconds to a peer's."""
    worst = max(ours, key=lambda number: ours[number] / theirs[number])
    own, peer = ours[worst] * 1e3, theirs[worst] * 1e3
    return Row(group, f"{what}, Q{worst}", own, "ms", name, peer, own / peer, **fields)
