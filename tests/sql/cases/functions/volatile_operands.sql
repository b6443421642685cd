-- How often a volatile operand runs.
CREATE TABLE t (a int PRIMARY KEY, b int);
= CREATE TABLE
INSERT INTO t SELECT n, n / 2 FROM generate_series(1, 6) n;
= INSERT 0 6
CREATE SEQUENCE s;
= CREATE SEQUENCE
SELECT nextval('s') BETWEEN 1 AND 1;
: ?column? boolean
| f
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 2 | 1
SELECT nextval('s') NOT BETWEEN 2 AND 5;
: ?column? boolean
| t
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 1 | 1
SELECT nextval('s') BETWEEN SYMMETRIC 5 AND 1;
: ?column? boolean
| t
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 3 | 1
SELECT 0 BETWEEN SYMMETRIC nextval('s') AND 0;
: ?column? boolean
| t
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 2 | 1
SELECT (SELECT nextval('s')) BETWEEN 1 AND 5;
: ?column? boolean
| t
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 2 | 1
SELECT count(*) FROM t WHERE nextval('s') IN (a, b);
: count bigint
| 6
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 6 | 1
SELECT count(*) FROM t WHERE nextval('s') IN (a + 1, 3, 30);
: count bigint
| 2
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 11 | 1
SELECT count(*) FROM t WHERE nextval('s') IN (2, 3);
: count bigint
| 2
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 6 | 1
SELECT count(*) FROM t WHERE nextval('s') < ANY (SELECT 4 FROM t);
: count bigint
| 3
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 21 | 1
SELECT count(*) FROM t WHERE nextval('s') IN (SELECT a FROM t);
: count bigint
| 6
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 6 | 1
SELECT count(*) FROM t WHERE (nextval('s'), 1) IN (SELECT a, 1 FROM t);
: count bigint
| 6
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 6 | 1
SELECT count(*) FROM t, LATERAL (SELECT nextval('s'), b) x;
: count bigint
| 6
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 6 | 1
SELECT (nextval('s'), 1) < (1, 2), (1, nextval('s')) < (2, 0), (NULL::int, nextval('s')) < (2, 0);
: ?column? boolean | ?column? boolean | ?column? boolean
| t | t | NULL
SELECT lastval(), setval('s', 1, false);
: lastval bigint | setval bigint
| 1 | 1
