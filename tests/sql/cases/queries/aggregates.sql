CREATE TABLE sale (id int PRIMARY KEY, shop text, item text, qty smallint, price numeric(6, 2), paid bool);
= CREATE TABLE
INSERT INTO sale VALUES (1, 'n', 'tea', 2, 1.50, true), (2, 'n', 'tea', 2, 2.25, false), (3, 'n', 'jam', NULL, 4, true),
  (4, 's', 'jam', 5, NULL, NULL), (5, NULL, NULL, 1, 0.10, true);
= INSERT 0 5
SELECT count(*), count(qty), count(NULL), count(1), count(DISTINCT qty), min(item), max(price) FROM sale;
: count bigint | count bigint | count bigint | count bigint | count bigint | min text | max numeric
| 5 | 4 | 0 | 5 | 3 | jam | 4.00
SELECT sum(qty), sum(id), sum(id::int8), sum(price), sum(qty::float4), sum(qty * price) FROM sale;
: sum bigint | sum bigint | sum numeric | sum numeric | sum real | sum numeric
| 10 | 15 | 15 | 7.85 | 10 | 7.60
SELECT avg(qty), avg(price), avg(id::float4), sum(DISTINCT qty), avg(DISTINCT qty) FROM sale;
: avg numeric | avg numeric | avg double precision | sum bigint | avg numeric
| 2.5000000000000000 | 1.9625000000000000 | 3 | 8 | 2.6666666666666667
SELECT sum(2147483647), sum(9223372036854775807) FROM sale;
: sum bigint | sum numeric
| 10737418235 | 46116860184273879035
-- No rows, and only nulls.
SELECT count(*), sum(qty), avg(price), max(item), bool_and(paid), array_agg(id), string_agg(item, ',') FROM sale WHERE id > 9;
: count bigint | sum bigint | avg numeric | max text | bool_and boolean | array_agg integer[] | string_agg text
| 0 | NULL | NULL | NULL | NULL | NULL | NULL
SELECT count(price), sum(price), min(price), bool_or(paid), array_agg(price) FROM sale WHERE id = 4;
: count bigint | sum numeric | min numeric | bool_or boolean | array_agg numeric[]
| 0 | NULL | NULL | NULL | {NULL}
SELECT shop, count(*) FROM sale WHERE false GROUP BY shop;
: shop text | count bigint
SELECT count(*) FROM sale WHERE false HAVING count(*) = 0;
: count bigint
| 0
SELECT count(*) FROM sale HAVING false;
: count bigint
SELECT 1 FROM sale HAVING true;
: ?column? integer
| 1
SELECT count(*) FROM sale WHERE id > 9 GROUP BY 1 + 1;
: count bigint
SELECT count(*), max(1);
: count bigint | max integer
| 1 | 1

SELECT shop, count(*), sum(qty), min(price), every(paid) FROM sale GROUP BY shop;
: shop text | count bigint | sum bigint | min numeric | every boolean
| NULL | 1 | 1 | 0.10 | t
| n | 3 | 4 | 1.50 | f
| s | 1 | 5 | NULL | NULL
SELECT shop, item, count(*) FROM sale GROUP BY 2, 1;
: shop text | item text | count bigint
| NULL | NULL | 1
| n | tea | 2
| s | jam | 1
| n | jam | 1
SELECT qty % 2 AS odd, count(*) FROM sale GROUP BY odd;
: odd integer | count bigint
| NULL | 1
| 0 | 2
| 1 | 2
SELECT upper(s.shop) || '!' AS loud FROM sale s GROUP BY upper(shop);
: loud text
| NULL
| N!
| S!
SELECT max(id) FROM sale GROUP BY paid, paid;
: max integer
| 4
| 2
| 5
-- In GROUP BY an input column wins over an alias; in ORDER BY the alias wins.
SELECT qty / 10 AS qty, count(*) FROM sale GROUP BY qty;
: qty integer | count bigint
| NULL | 1
| 0 | 1
| 0 | 2
| 0 | 1
SELECT shop, sum(qty) AS qty FROM sale GROUP BY shop ORDER BY qty DESC;
: shop text | qty bigint
| s | 5
| n | 4
| NULL | 1
-- The primary key determines the other columns of its table.
SELECT s.*, count(o.id) FROM sale s LEFT JOIN sale o ON o.item = s.item WHERE s.id > 3 GROUP BY s.id;
: id integer | shop text | item text | qty smallint | price numeric | paid boolean | count bigint
| 5 | NULL | NULL | 1 | 0.10 | t | 0
| 4 | s | jam | 5 | NULL | NULL | 2
SELECT shop FROM sale GROUP BY shop HAVING sum(price) > 1 OR shop = 's';
: shop text
| n
| s
SELECT shop FROM sale GROUP BY shop ORDER BY count(*) DESC, max(id);
: shop text
| n
| s
| NULL
SELECT DISTINCT count(*) FROM sale GROUP BY shop;
: count bigint
| 3
| 1
SELECT max(n) FROM (SELECT count(*) AS n FROM sale GROUP BY item) s;
: max bigint
| 2
SELECT shop, count(*) FILTER (WHERE paid), sum(qty) FILTER (WHERE item = 'tea') FROM sale GROUP BY shop;
: shop text | count bigint | sum bigint
| NULL | 1 | NULL
| n | 2 | 4
| s | 0 | NULL
SELECT count(DISTINCT shop), count(DISTINCT item) FILTER (WHERE id < 3), count(DISTINCT (shop, item)) FROM sale;
: count bigint | count bigint | count bigint
| 2 | 1 | 4
SELECT array_agg(id ORDER BY qty DESC, id), string_agg(item, '-' ORDER BY price NULLS FIRST) FROM sale;
: array_agg integer[] | string_agg text
| {3,4,1,2,5} | jam-tea-tea-jam
SELECT array_agg(DISTINCT qty ORDER BY qty DESC), string_agg(DISTINCT item, ',' ORDER BY item) FROM sale;
: array_agg smallint[] | string_agg text
| {NULL,5,2,1} | jam,tea
-- Values that are equal but are written differently form one group.
SELECT count(*) FROM (VALUES (0::float8), ('-0'), ('NaN'), ('NaN')) v (x) GROUP BY x;
: count bigint
| 2
| 2
SELECT count(DISTINCT x) FROM (VALUES (interval '1 day'), ('24 hours')) v (x);
: count bigint
| 1

SELECT shop, item, count(*), grouping(shop, item) FROM sale GROUP BY ROLLUP (shop, item);
: shop text | item text | count bigint | grouping integer
| NULL | NULL | 5 | 3
| NULL | NULL | 1 | 0
| s | jam | 1 | 0
| n | tea | 2 | 0
| n | jam | 1 | 0
| NULL | NULL | 1 | 1
| n | NULL | 3 | 1
| s | NULL | 1 | 1
SELECT shop, paid, sum(id) FROM sale WHERE id < 3 GROUP BY CUBE (shop, paid);
: shop text | paid boolean | sum bigint
| NULL | NULL | 3
| n | t | 1
| n | f | 2
| n | NULL | 3
| NULL | f | 2
| NULL | t | 1
SELECT shop, item, max(id) FROM sale WHERE id < 5 GROUP BY GROUPING SETS (shop, (item), ());
: shop text | item text | max integer
| NULL | NULL | 4
| n | NULL | 3
| s | NULL | 4
| NULL | jam | 4
| NULL | tea | 2
SELECT shop, item, count(*) FROM sale WHERE id IN (3, 4) GROUP BY shop, ROLLUP (item);
: shop text | item text | count bigint
| n | jam | 1
| n | NULL | 1
| s | jam | 1
| s | NULL | 1
SELECT shop, item, count(*) FROM sale WHERE id < 3 GROUP BY ROLLUP ((shop, item));
: shop text | item text | count bigint
| NULL | NULL | 2
| n | tea | 2
SELECT shop, count(*) FROM sale WHERE false GROUP BY GROUPING SETS (shop, (), ());
: shop text | count bigint
| NULL | 0
| NULL | 0
SELECT count(*) FROM sale GROUP BY ();
: count bigint
| 5
SELECT shop, count(shop) FROM sale GROUP BY ROLLUP (shop) HAVING shop IS NULL ORDER BY grouping(shop);
: shop text | count bigint
| NULL | 0
| NULL | 4
SELECT * FROM (SELECT shop, count(*) FROM sale GROUP BY ROLLUP (shop)) s WHERE shop IS NULL;
: shop text | count bigint
| NULL | 5
| NULL | 1
SELECT coalesce(upper(shop), 'all') AS label, count(*) FROM sale WHERE id < 5 GROUP BY ROLLUP (upper(shop));
: label text | count bigint
| all | 4
| N | 3
| S | 1
-- Two columns of a subquery are separate grouping columns, even if they have the same source.
SELECT x, y, grouping(x, y) FROM (SELECT id AS x, id AS y FROM sale WHERE id = 1) s GROUP BY GROUPING SETS (x, y);
: x integer | y integer | grouping integer
| 1 | NULL | 1
| NULL | 1 | 2
