CREATE TABLE t (id int PRIMARY KEY, code text UNIQUE, n int NOT NULL DEFAULT 0 CHECK (n < 100));
= CREATE TABLE
INSERT INTO t VALUES (1, 'a', 1), (2, 'b', 2);
= INSERT 0 2
INSERT INTO t VALUES (1, 'x'), (9, 'b'), (3, 'c'), (3, 'd') ON CONFLICT DO NOTHING RETURNING *;
: id integer | code text | n integer
| 3 | c | 0
= INSERT 0 1
INSERT INTO t VALUES (1, 'x') ON CONFLICT (id) DO NOTHING;
= INSERT 0 0
-- Only the named constraint is an arbiter.
INSERT INTO t VALUES (9, 'a') ON CONFLICT (id) DO NOTHING;
! 23505
INSERT INTO t VALUES (1, 'x', 10), (4, 'd', 4) ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n RETURNING *;
: id integer | code text | n integer
| 1 | a | 11
| 4 | d | 4
= INSERT 0 2
INSERT INTO t AS old VALUES (9, 'b') ON CONFLICT (code) DO UPDATE SET n = old.n + excluded.id + excluded.n RETURNING *;
: id integer | code text | n integer
| 2 | b | 11
= INSERT 0 1
INSERT INTO t VALUES (1, 'a', 5), (3, 'c', 5) ON CONFLICT (id) DO UPDATE SET n = excluded.n WHERE t.n < excluded.n
  RETURNING id;
: id integer
| 3
= INSERT 0 1
INSERT INTO t VALUES (4, 'e', 1) ON CONFLICT ON CONSTRAINT t_pkey DO UPDATE SET (code, n) = (excluded.code, DEFAULT);
= INSERT 0 1
INSERT INTO t VALUES (5, 'e') ON CONFLICT ON CONSTRAINT t_code_key DO UPDATE SET id = excluded.id RETURNING *;
: id integer | code text | n integer
| 5 | e | 0
= INSERT 0 1
INSERT INTO t VALUES (6, NULL), (7, NULL) ON CONFLICT (code) DO NOTHING;
= INSERT 0 2
INSERT INTO t (id) SELECT id + 1 FROM t WHERE id > 5 ON CONFLICT (id) DO UPDATE SET n = (SELECT max(id) FROM t);
= INSERT 0 2
-- A statement may not update a row twice.
INSERT INTO t VALUES (1), (1) ON CONFLICT (id) DO UPDATE SET n = 0;
! 21000
INSERT INTO t VALUES (20), (20) ON CONFLICT (id) DO UPDATE SET n = 0;
! 21000
INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET code = 'b';
! 23505
INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 100;
! 23514
-- NOT NULL and CHECK apply to the proposed row even if it conflicts.
INSERT INTO t VALUES (1, 'a', NULL) ON CONFLICT DO NOTHING;
! 23502
INSERT INTO t VALUES (1, 'a', 100) ON CONFLICT DO NOTHING;
! 23514
INSERT INTO t VALUES (1) ON CONFLICT (n) DO NOTHING;
! 42P10
INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET n = 0;
! 42601
INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET n = n + 1;
! 42702
INSERT INTO t VALUES (1) ON CONFLICT ON CONSTRAINT missing DO NOTHING;
! 42704
INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 0 RETURNING excluded.n;
! 42P01
SELECT * FROM t;
: id integer | code text | n integer
| 1 | a | 11
| 2 | b | 11
| 3 | c | 5
| 5 | e | 0
| 6 | NULL | 0
| 7 | NULL | 7
| 8 | NULL | 0

CREATE TABLE hits (page text, day int, n int);
= CREATE TABLE
CREATE UNIQUE INDEX ON hits (page, day);
= CREATE INDEX
INSERT INTO hits VALUES ('a', 1, 1), ('a', 2, 1);
= INSERT 0 2
INSERT INTO hits VALUES ('a', 1, 1), ('b', 1, 1) ON CONFLICT (day, page) DO UPDATE SET n = hits.n + 1;
= INSERT 0 2
SELECT * FROM hits;
: page text | day integer | n integer
| a | 2 | 1
| a | 1 | 2
| b | 1 | 1

-- ON is not an alias.
CREATE TABLE once (id integer PRIMARY KEY);
= CREATE TABLE
INSERT INTO once SELECT 1 ON CONFLICT DO NOTHING;
= INSERT 0 1
INSERT INTO once SELECT 1 ON CONFLICT DO NOTHING;
= INSERT 0 0
