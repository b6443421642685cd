"""The star schema of a chain of shops, with skewed data, and reporting queries that DuckDB accepts too."""

from __future__ import annotations

from typing import TYPE_CHECKING

import duckdb

if TYPE_CHECKING:
    from pathlib import Path

KEYS = {
    "days": ("day_id",),
    "stores": ("store_id",),
    "campaigns": ("campaign_id",),
    "products": ("product_id",),
    "customers": ("customer_id",),
    "sales": ("sale_id",),
    "refunds": ("refund_id",),
}
DAYS, STORES, CAMPAIGNS = 1826, 300, 500
PRODUCTS, CUSTOMERS, SALES = 30_000, 200_000, 3_000_000
"""The rows at scale 1."""

_MACROS = (
    "create macro uniform(n, salt) as (hash(hash(n) // 64 + salt) % 1000000) / 1000000",
    # The higher the power, the more often the first values come.
    "create macro pick(n, salt, choices, power) as floor(pow(uniform(n, salt), power) * choices)::int",
    # The popular rows of a dimension are spread over its keys.
    "create macro refer(n, salt, size, power) as (pick(n, salt, size, power)::bigint * 7919 % size)::int",
    "create macro one_of(n, salt, names, power) as names[1 + pick(n, salt, len(names), power)]",
)
_COUNTRIES = "['Germany', 'France', 'Poland', 'Spain', 'Italy', 'Sweden', 'Austria', 'Ireland', 'Estonia', 'Malta']"
_DEPARTMENTS = "['Food', 'Drinks', 'Home', 'Clothes', 'Garden', 'Toys', 'Books', 'Music']"


def _tables(scale: float) -> dict[str, str]:
    products, customers, sales = (max(round(rows * scale), 100) for rows in (PRODUCTS, CUSTOMERS, SALES))
    return {
        "days": f"""select n::int as day_id, date '2020-01-01' + n::int as sold_on, year(sold_on)::int as year_number,
            quarter(sold_on)::int as quarter_number, month(sold_on)::int as month_number,
            isodow(sold_on) > 5 as is_weekend from range({DAYS}) numbers (n)""",
        "stores": f"""select n::int as store_id, 'Store ' || n as store_name, one_of(n, 1, {_COUNTRIES}, 2) as country,
            country || ' ' || pick(n, 2, 4, 1) as region, one_of(n, 3, ['corner', 'market', 'outlet'], 2) as layout
            from range({STORES}) numbers (n)""",
        "campaigns": f"""select n::int as campaign_id, one_of(n, 4, ['mail', 'search', 'radio', 'poster'], 2) as medium,
            5 + pick(n, 5, 40, 2) as percent_off from range({CAMPAIGNS}) numbers (n)""",
        "products": f"""select n::int as product_id, 'Product ' || md5(n::text)[:12] as product_name,
            one_of(n, 6, {_DEPARTMENTS}, 2) as department, department || ' ' || pick(n, 7, 12, 1) as category,
            'Brand ' || pick(n, 8, 400, 3) as brand, (1 + pick(n, 9, 20000, 3) / 100)::decimal(9, 2) as list_price
            from range({products}) numbers (n)""",
        "customers": f"""select n::int as customer_id, 'Customer ' || md5(n::text)[:16] as customer_name,
            one_of(n, 10, {_COUNTRIES}, 2) as home_country, 1940 + pick(n, 11, 65, 1) as birth_year,
            one_of(n, 12, ['basic', 'silver', 'gold', 'staff'], 5) as tier from range({customers}) numbers (n)""",
        "sales": f"""select n as sale_id, floor(pow(n / {sales}, 0.7) * {DAYS})::int as day_id,
            refer(n // 3, 13, {STORES}, 3) as store_id, refer(n // 3, 14, {customers}, 2) as customer_id,
            refer(n, 15, {products}, 4) as product_id,
            case when uniform(n, 16) < 0.2 then refer(n, 17, {CAMPAIGNS}, 3) end as campaign_id,
            one_of(n // 3, 18, ['till', 'web', 'app', 'phone'], 3) as channel, 1 + pick(n, 19, 12, 4) as quantity,
            (quantity * (1 + pick(product_id::bigint, 9, 20000, 3) / 100))::decimal(11, 2) as amount,
            (amount * (0.5 + uniform(n, 20) * 0.6))::decimal(11, 2) as expense from range({sales}) numbers (n)""",
        "refunds": """select row_number() over (order by sale_id) as refund_id, sale_id,
            one_of(sale_id, 21, ['unwanted', 'broken', 'late', 'wrong item'], 2) as reason, amount as refunded
            from sales where uniform(sale_id, 22) < case when channel = 'till' then 0.03 else 0.15 end""",
    }


def generate_files(folder: Path, scale: float) -> dict[str, Path]:
    """Write the tables to Parquet files. One product has 8% of the sales, and one store 15%."""
    files = {table: folder / f"{table}.parquet" for table in KEYS}
    with duckdb.connect() as duck:
        for macro in _MACROS:
            duck.execute(macro)
        for table, query in _tables(scale).items():
            duck.sql(query).write_parquet(str(files[table]))
            duck.read_parquet(str(files[table])).create_view(table)
    return files


QUERIES = {
    # A star join with a condition on each dimension.
    1: """select brand, month_number, sum(amount) from sales join days using (day_id) join products using (product_id)
        join stores using (store_id) where year_number = 2023 and department = 'Garden' and country = 'France'
        group by 1, 2 order by 3 desc, 1, 2 limit 50""",
    # All dimensions, and a condition between two of them.
    2: """select country, medium, tier, count(*), sum(amount - expense) from sales join days using (day_id)
        join stores using (store_id) join customers using (customer_id) join products using (product_id)
        join campaigns using (campaign_id) where home_country <> country and is_weekend and list_price > 20
        group by 1, 2, 3 order by 1, 2, 3""",
    # Subtotals.
    3: """select country, region, layout, sum(amount), count(*) from sales join stores using (store_id)
        join days using (day_id) where year_number >= 2023 group by rollup (country, region, layout)
        order by 1, 2, 3""",
    4: """select department, channel, year_number, grouping(department, channel, year_number), sum(quantity),
        avg(amount) from sales join products using (product_id) join days using (day_id)
        group by grouping sets ((department, year_number), (channel, year_number), (department, channel), ())
        order by 4, 1, 2, 3""",
    # The best three of each category.
    5: """select category, place, product_name, revenue from (
            select category, product_name, sum(amount) as revenue,
                rank() over (partition by category order by sum(amount) desc) as place
            from sales join products using (product_id) group by category, product_id, product_name
        ) ranked where place <= 3 order by 1, 2, 3""",
    # A running total and a moving average.
    6: """select country, sold_on, sum(sum(amount)) over (partition by country order by sold_on),
        avg(sum(amount)) over (partition by country order by sold_on rows 6 preceding)
        from sales join days using (day_id) join stores using (store_id) where year_number = 2024
        group by 1, 2 order by 1, 2""",
    # A window over the facts themselves: the days between a customer's purchases.
    7: """select gap / 30 >= 1, count(*), max(gap) from (
            select day_id - lag(day_id) over (partition by customer_id order by sale_id) as gap
            from sales where channel in ('web', 'app')
        ) gaps where gap > 0 group by 1 order by 1""",
    # The last purchase of each customer.
    8: """select department, count(*), sum(amount) from (
            select distinct on (customer_id) customer_id, product_id, amount from sales
            where channel <> 'till' order by customer_id, sale_id desc
        ) latest join products using (product_id) group by 1 order by 1""",
    # Correlated subqueries, in a condition and in the result.
    9: """select store_name, count(*), sum(amount) from sales sale join stores using (store_id)
        join products using (product_id) where category = 'Toys 3'
        and quantity > (select 2 * avg(quantity) from sales where product_id = sale.product_id)
        group by 1 order by 3 desc, 1 limit 20""",
    10: """select customer_name, (select count(*) from sales where customer_id = buyer.customer_id),
        (select max(amount) from sales where customer_id = buyer.customer_id and channel = 'web')
        from customers buyer where tier = 'staff' and home_country = 'Malta' order by 2 desc, 1 limit 100""",
    11: """select home_country, count(*) from customers buyer where tier <> 'basic'
        and exists (select 1 from sales join days using (day_id)
            where customer_id = buyer.customer_id and year_number = 2023)
        and not exists (select 1 from sales join days using (day_id)
            where customer_id = buyer.customer_id and year_number = 2024) group by 1 order by 1""",
    # One large WITH query, of which each reader wants a small part.
    12: """with yearly as (
            select customer_id, year_number, channel, sum(amount) as spent, sum(quantity) as items, count(*) as visits
            from sales join days using (day_id) group by 1, 2, 3
        ) select customer_name, web_after.spent - web_before.spent from customers
        join yearly web_before using (customer_id) join yearly web_after using (customer_id)
        join yearly app_after using (customer_id)
        where web_before.year_number = 2022 and web_before.channel = 'web' and web_after.year_number = 2023
        and web_after.channel = 'web' and app_after.year_number = 2023 and app_after.channel = 'app'
        and web_after.spent > web_before.spent + app_after.spent order by 2 desc, 1 limit 100""",
    # A WITH query that is compared with its own averages.
    13: """with returned as (
            select store_id, customer_id, sum(refunded) as total from refunds join sales using (sale_id)
            where reason <> 'unwanted' group by 1, 2
        ) select customer_name, store_name, total from returned own join customers using (customer_id)
        join stores using (store_id) where country = 'Spain'
        and total > (select 5 * avg(total) from returned where store_id = own.store_id)
        order by 3 desc, 1, 2 limit 100""",
    # Two fact tables, with an outer join.
    14: """select department, channel, count(*), count(refund_id), coalesce(sum(refunded), 0) / sum(amount)
        from sales left join refunds using (sale_id) join products using (product_id) join days using (day_id)
        where year_number = 2022 and quarter_number = 4 group by 1, 2 order by 1, 2""",
    # Distinct counts, and aggregates with filters.
    15: """select year_number, quarter_number, count(distinct customer_id),
        sum(amount) filter (where campaign_id is not null), count(*) filter (where channel = 'app')
        from sales join days using (day_id) join stores using (store_id) where layout <> 'corner'
        group by 1, 2 order by 1, 2""",
    # The facts joined with themselves: what is bought together with a brand.
    16: """select other_product.category, count(*) from sales own
        join products own_product on own_product.product_id = own.product_id
        join sales other on other.customer_id = own.customer_id and other.day_id = own.day_id
        join products other_product on other_product.product_id = other.product_id
        where own_product.brand = 'Brand 7' and other.sale_id <> own.sale_id
        group by 1 order by 2 desc, 1 limit 20""",
}
