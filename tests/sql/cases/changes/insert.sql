CREATE TABLE t (id int PRIMARY KEY, s text DEFAULT 'none', n int NOT NULL DEFAULT 2 * 3);
= CREATE TABLE
INSERT INTO t VALUES (1, 'a', 1);
= INSERT 0 1
INSERT INTO t VALUES (2);
= INSERT 0 1
INSERT INTO t (n, id) VALUES (7, 3), (DEFAULT, 4);
= INSERT 0 2
INSERT INTO t VALUES (5, NULL, DEFAULT) RETURNING *, n + 1 AS next, t.id;
: id integer | s text | n integer | next integer | id integer
| 5 | NULL | 6 | 7 | 5
= INSERT 0 1
INSERT INTO t AS x (id, n) VALUES (6, (SELECT max(n) FROM t)) RETURNING x.n, (SELECT count(*) FROM t);
: n integer | count bigint
| 7 | 5
= INSERT 0 1
SELECT * FROM t;
: id integer | s text | n integer
| 1 | a | 1
| 2 | none | 6
| 3 | none | 7
| 4 | none | 6
| 5 | NULL | 6
| 6 | none | 7
-- The query does not see the rows that its statement inserts.
INSERT INTO t SELECT id + 10, s, n FROM t;
= INSERT 0 6
INSERT INTO t SELECT * FROM t WHERE false RETURNING id;
: id integer
= INSERT 0 0
INSERT INTO t (SELECT '20', NULL, '1') RETURNING *;
: id integer | s text | n integer
| 20 | NULL | 1
= INSERT 0 1
WITH ids AS (SELECT 30 AS id) INSERT INTO t (id) SELECT id FROM ids UNION SELECT 31;
= INSERT 0 2
-- A failed statement inserts nothing.
INSERT INTO t VALUES (40), (1);
! 23505
INSERT INTO t VALUES (40), (40);
! 23505
INSERT INTO t VALUES (40, 'a', 1), (41, 'b', NULL);
! 23502
INSERT INTO t SELECT 40 + n, 'a', 1 / (3 - n) FROM generate_series(1, 3) n;
! 22012
INSERT INTO t DEFAULT VALUES;
! 23502
SELECT count(*), max(id) FROM t;
: count bigint | max integer
| 15 | 31
INSERT INTO t VALUES (50, 'a', 1, 1);
! 42601
INSERT INTO t (id, s) VALUES (50);
! 42601
INSERT INTO t VALUES (50), (51, 'a');
! 42601
INSERT INTO t (id, id) VALUES (50, 51);
! 42701
INSERT INTO t (id, missing) VALUES (50, 1);
! 42703
INSERT INTO t (id, n) VALUES (50, id);
! 42703

-- Failed statements use numbers up.
CREATE TABLE counted (id serial PRIMARY KEY, s text UNIQUE);
= CREATE TABLE
INSERT INTO counted DEFAULT VALUES RETURNING *;
: id integer | s text
| 1 | NULL
= INSERT 0 1
INSERT INTO counted VALUES (DEFAULT, 'a'), (DEFAULT, 'c') RETURNING id;
: id integer
| 2
| 3
= INSERT 0 2
INSERT INTO counted (s) VALUES ('a');
! 23505
INSERT INTO counted (s) VALUES ('d') RETURNING id;
: id integer
| 5
= INSERT 0 1
INSERT INTO counted VALUES (NULL);
! 23502
CREATE TABLE always (id int GENERATED ALWAYS AS IDENTITY (START WITH 10), s text);
= CREATE TABLE
INSERT INTO always (s) VALUES ('a') RETURNING id;
: id integer
| 10
= INSERT 0 1
INSERT INTO always VALUES (1, 'b');
! 428C9
INSERT INTO always OVERRIDING SYSTEM VALUE VALUES (1, 'b') RETURNING id;
: id integer
| 1
= INSERT 0 1
UPDATE always SET id = 2;
! 428C9
