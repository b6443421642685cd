-- Two outputs with one value are two keys, and a grouping set may have only one of them.
CREATE TABLE sales (shop int, amount int);
= CREATE TABLE
INSERT INTO sales VALUES (1, 10), (1, 20), (2, 5);
= INSERT 0 3
SELECT shop AS a, shop AS b, sum(amount) FROM sales GROUP BY a, ROLLUP (b);
: a integer | b integer | sum bigint
| 1 | 1 | 30
| 2 | 2 | 5
| 2 | NULL | 5
| 1 | NULL | 30
SELECT shop AS a, shop AS b, shop + 1 FROM sales GROUP BY GROUPING SETS (b, a);
: a integer | b integer | ?column? integer
| NULL | 2 | NULL
| NULL | 1 | NULL
| 2 | NULL | 3
| 1 | NULL | 2
SELECT shop * 2, shop * 2, count(*) FROM sales GROUP BY CUBE (1, 2);
: ?column? integer | ?column? integer | count bigint
| NULL | NULL | 3
| 2 | 2 | 2
| 4 | 4 | 1
| 4 | NULL | 1
| 2 | NULL | 2
| NULL | 4 | 1
| NULL | 2 | 2
SELECT shop AS a, shop AS b FROM sales GROUP BY ROLLUP (a), b HAVING shop IS NOT NULL;
: a integer | b integer
| 1 | 1
| 2 | 2
SELECT shop AS a, shop AS b, grouping(shop) FROM sales GROUP BY ROLLUP (b), shop;
: a integer | b integer | grouping integer
| 1 | 1 | 0
| 2 | 2 | 0
| 2 | NULL | 1
| 1 | NULL | 1
SELECT shop AS a, shop AS b FROM sales GROUP BY ROLLUP (b);
: a integer | b integer
| NULL | NULL
| 2 | 2
| 1 | 1
SELECT shop, shop FROM sales GROUP BY 1, 2;
: shop integer | shop integer
| 1 | 1
| 2 | 2

-- The argument before WITHIN GROUP has one value in a group.
SELECT percentile_disc(shop / 2.0) WITHIN GROUP (ORDER BY amount) FROM sales;
! 42803
SELECT shop, percentile_disc(shop / 2.0) WITHIN GROUP (ORDER BY amount) FROM sales GROUP BY shop;
: shop integer | percentile_disc integer
| 1 | 10
| 2 | 5
SELECT f, (SELECT percentile_disc(f) WITHIN GROUP (ORDER BY amount) FROM sales) FROM (VALUES (0.1), (0.9)) AS v (f);
: f numeric | percentile_disc integer
| 0.1 | 5
| 0.9 | 20
