CREATE TABLE t (id int PRIMARY KEY, g text, v int, day date);
= CREATE TABLE
INSERT INTO t VALUES (1, 'a', 10, '2020-01-01'), (2, 'a', 10, '2020-01-02'), (3, 'a', 15, '2020-01-05'),
  (4, 'b', NULL, '2020-01-06'), (5, 'b', 30, NULL), (6, NULL, 20, '2020-02-01');
= INSERT 0 6
SELECT id, row_number() OVER (ORDER BY v, id), rank() OVER w, dense_rank() OVER w FROM t WINDOW w AS (ORDER BY v);
: id integer | row_number bigint | rank bigint | dense_rank bigint
| 1 | 1 | 1 | 1
| 2 | 2 | 1 | 1
| 3 | 3 | 3 | 2
| 6 | 4 | 4 | 3
| 5 | 5 | 5 | 4
| 4 | 6 | 6 | 5
SELECT id, percent_rank() OVER w, cume_dist() OVER w FROM t WINDOW w AS (PARTITION BY g ORDER BY v DESC);
: id integer | percent_rank double precision | cume_dist double precision
| 3 | 0 | 0.3333333333333333
| 1 | 0.5 | 1
| 2 | 0.5 | 1
| 4 | 0 | 0.5
| 5 | 1 | 1
| 6 | 0 | 1
SELECT id, ntile(4) OVER (ORDER BY id), ntile(9) OVER (ORDER BY id DESC) FROM t;
: id integer | ntile integer | ntile integer
| 1 | 1 | 6
| 2 | 1 | 5
| 3 | 2 | 4
| 4 | 2 | 3
| 5 | 3 | 2
| 6 | 4 | 1
SELECT id, lag(v) OVER w, lead(v, 2, -1) OVER w, lag(v, -1) OVER w, lag(v, 0) OVER w FROM t WINDOW w AS (ORDER BY id);
: id integer | lag integer | lead integer | lag integer | lag integer
| 1 | NULL | 15 | 10 | 10
| 2 | 10 | NULL | 15 | 10
| 3 | 10 | 30 | NULL | 15
| 4 | 15 | 20 | 30 | NULL
| 5 | NULL | -1 | 20 | 30
| 6 | 30 | -1 | NULL | 20
SELECT id, count(*) OVER (), sum(v) OVER (PARTITION BY g), avg(v) OVER (PARTITION BY id % 2) FROM t;
: id integer | count bigint | sum bigint | avg numeric
| 2 | 6 | 35 | 15.0000000000000000
| 1 | 6 | 35 | 18.3333333333333333
| 3 | 6 | 35 | 18.3333333333333333
| 4 | 6 | 30 | 15.0000000000000000
| 5 | 6 | 30 | 18.3333333333333333
| 6 | 6 | 20 | 15.0000000000000000
-- The default frame ends with the last peer of the row.
SELECT id, sum(v) OVER w, count(*) OVER w, last_value(v) OVER w FROM t WINDOW w AS (ORDER BY v);
: id integer | sum bigint | count bigint | last_value integer
| 1 | 20 | 2 | 10
| 2 | 20 | 2 | 10
| 3 | 35 | 3 | 15
| 6 | 55 | 4 | 20
| 5 | 85 | 5 | 30
| 4 | 85 | 6 | NULL
SELECT id, first_value(v) OVER w, last_value(v) OVER w, nth_value(v, 3) OVER w FROM t
  WINDOW w AS (ORDER BY id ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING);
: id integer | first_value integer | last_value integer | nth_value integer
| 1 | 10 | 10 | NULL
| 2 | 10 | 15 | 15
| 3 | 10 | NULL | NULL
| 4 | 15 | 30 | 30
| 5 | NULL | 20 | 20
| 6 | 30 | 20 | NULL
SELECT id, min(v) OVER (w ROWS 1 PRECEDING), max(v) OVER (w ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING) FROM t
  WINDOW w AS (ORDER BY id);
: id integer | min integer | max integer
| 1 | 10 | 30
| 2 | 10 | 30
| 3 | 10 | 30
| 4 | 15 | 30
| 5 | 30 | 30
| 6 | 20 | 20
-- Frames can be empty.
SELECT id, count(*) OVER w, sum(v) OVER w, first_value(id) OVER w FROM t
  WINDOW w AS (ORDER BY id ROWS BETWEEN 2 FOLLOWING AND 3 FOLLOWING);
: id integer | count bigint | sum bigint | first_value integer
| 1 | 2 | 15 | 3
| 2 | 2 | 30 | 4
| 3 | 2 | 50 | 5
| 4 | 1 | 20 | 6
| 5 | 0 | NULL | NULL
| 6 | 0 | NULL | NULL
SELECT id, array_agg(id) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND 2 PRECEDING) FROM t WHERE id < 4;
: id integer | array_agg integer[]
| 1 | NULL
| 2 | NULL
| 3 | NULL
SELECT id, sum(id) OVER (ORDER BY v RANGE 5 PRECEDING), sum(id) OVER (ORDER BY v DESC RANGE 5 PRECEDING) FROM t;
: id integer | sum bigint | sum bigint
| 1 | 3 | 6
| 2 | 3 | 6
| 3 | 6 | 9
| 6 | 9 | 6
| 5 | 5 | 5
| 4 | 4 | 4
SELECT id, sum(id) OVER (ORDER BY v NULLS FIRST RANGE BETWEEN 1 FOLLOWING AND 2147483647 FOLLOWING) FROM t;
: id integer | sum bigint
| 4 | 4
| 1 | 14
| 2 | 14
| 3 | 11
| 6 | 5
| 5 | NULL
SELECT id, count(*) OVER (ORDER BY day RANGE BETWEEN interval '3 days' PRECEDING AND CURRENT ROW) FROM t;
: id integer | count bigint
| 1 | 1
| 2 | 2
| 3 | 2
| 4 | 2
| 6 | 1
| 5 | 1
SELECT id, sum(id) OVER (ORDER BY v GROUPS BETWEEN 1 PRECEDING AND 1 FOLLOWING) FROM t;
: id integer | sum bigint
| 1 | 6
| 2 | 6
| 3 | 12
| 6 | 14
| 5 | 15
| 4 | 9
SELECT id, count(*) FILTER (WHERE v > 10) OVER (ORDER BY id), string_agg(g, '') OVER (ORDER BY id) FROM t;
: id integer | count bigint | string_agg text
| 1 | 0 | a
| 2 | 0 | aa
| 3 | 1 | aaa
| 4 | 1 | aaab
| 5 | 2 | aaabb
| 6 | 3 | aaabb
SELECT g, sum(v), sum(sum(v)) OVER (ORDER BY g), rank() OVER (ORDER BY count(*)) FROM t GROUP BY g;
: g text | sum bigint | sum numeric | rank bigint
| a | 35 | 35 | 3
| b | 30 | 65 | 2
| NULL | 20 | 85 | 1
SELECT id, rank() OVER (), sum(v) OVER () FROM t WHERE id > 9;
: id integer | rank bigint | sum bigint
-- Windows see the rows after WHERE, and before DISTINCT, LIMIT and outer filters.
SELECT id, count(*) OVER () FROM t WHERE id > 1 ORDER BY id LIMIT 2;
: id integer | count bigint
| 2 | 5
| 3 | 5
SELECT DISTINCT g, count(*) OVER (PARTITION BY g) FROM t;
: g text | count bigint
| a | 3
| b | 2
| NULL | 1
SELECT * FROM (SELECT id, row_number() OVER (ORDER BY id) AS n FROM t) s WHERE id = 4;
: id integer | n bigint
| 4 | 4
SELECT id FROM (SELECT id, row_number() OVER (PARTITION BY g ORDER BY v DESC) AS n FROM t) s WHERE n = 1;
: id integer
| 3
| 4
| 6
SELECT id FROM t ORDER BY sum(v) OVER (PARTITION BY g), id DESC LIMIT 3;
: id integer
| 6
| 5
| 4

SELECT id FROM t WHERE rank() OVER () = 1;
! 42P20
SELECT rank() FROM t;
! 42809
SELECT lower(g) OVER () FROM t;
! 42809
SELECT sum(rank() OVER ()) FROM t;
! 42803
SELECT rank() OVER missing FROM t;
! 42704
SELECT rank() OVER (w ORDER BY v) FROM t WINDOW w AS (ORDER BY id);
! 42P20
SELECT sum(v) OVER (ORDER BY id ROWS BETWEEN CURRENT ROW AND 1 PRECEDING) FROM t;
! 42P20
SELECT sum(v) OVER (ORDER BY id, v RANGE 1 PRECEDING) FROM t;
! 42P20
SELECT sum(v) OVER (ORDER BY id ROWS -1 PRECEDING) FROM t;
! 22013
SELECT ntile(0) OVER () FROM t;
! 22014
-- Infinity less an infinite offset is no limit.
SELECT t::text AS shown, count(*) OVER (ORDER BY t RANGE BETWEEN 'infinity' PRECEDING AND 'infinity' PRECEDING) AS before,
  count(*) OVER (ORDER BY t RANGE BETWEEN 'infinity' FOLLOWING AND 'infinity' FOLLOWING) AS after
FROM unnest('{-infinity,2024-01-01,infinity,NULL}'::timestamp[]) t ORDER BY t;
: shown text | before bigint | after bigint
| -infinity | 1 | 3
| 2024-01-01 00:00:00 | 1 | 1
| infinity | 3 | 1
| NULL | 1 | 1
