import datetime as dt
import os

import ibis
from ibis import _

connection = ibis.connect(os.environ["DATABASE_URL"])
days = [dt.datetime(2024, month, 15) for month in (1, 1, 2, 3)]
frame = {"shop": list("abab"), "amount": [1.5, 2.0, 4.0, 8.0], "day": days, "note": ["x1,y2", "z3", "", "w"]}
sales = connection.create_table("sales", ibis.memtable(frame))
connection.create_view("large", sales.filter(_.amount > 2))
print(sales.schema(), connection.list_tables(like="sales|large"), connection.list_databases(like="public"))
for query in [
    sales.group_by("shop").agg(median=_.amount.median(), spread=_.amount.std().round(3), n=_.note.nunique()),
    sales.select(month=_.day.truncate("M"), name=_.day.day_of_week.full_name(), text=_.day.strftime("%d.%m.%Y")),
    sales.select(total=_.amount.cumsum(group_by="shop", order_by="day"), digit=_.note.re_extract(r"(\d)", 1)),
    sales.select(part=_.note.split(",").unnest()),
    sales.anti_join(connection.table("large"), "amount").cache(),
    sales.pivot_wider(id_cols="day", names_from="shop", names_sort=True, values_from="amount", values_agg="sum"),
    sales.shop.value_counts(),
    connection.sql("SELECT shop, array_agg(amount ORDER BY day) AS amounts FROM sales GROUP BY 1"),
]:
    print(sorted(map(str, query.to_pyarrow().to_pylist())))
