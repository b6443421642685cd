-- The whole row of a table keeps its fields and its type wherever it goes.
CREATE TABLE t (id int PRIMARY KEY, name varchar(9));
= CREATE TABLE
CREATE TABLE u (id int PRIMARY KEY, day date);
= CREATE TABLE
INSERT INTO t VALUES (1, 'a'), (2, NULL);
= INSERT 0 2
INSERT INTO u VALUES (1, '2024-02-29');
= INSERT 0 1
CREATE FUNCTION label(t) RETURNS text LANGUAGE sql AS $$ SELECT 't' || $1.id $$;
= CREATE FUNCTION
CREATE FUNCTION label(u) RETURNS text LANGUAGE sql AS $$ SELECT 'u' || $1.id $$;
= CREATE FUNCTION
SELECT t, pg_typeof(t) FROM t;
: t t | pg_typeof regtype
| (1,a) | t
| (2,) | t
WITH q AS (SELECT t AS h FROM t) SELECT (q.h).id, h, pg_typeof(h), label(h), h IS NOT NULL FROM q;
: id integer | h t | pg_typeof regtype | label text | ?column? boolean
| 1 | (1,a) | t | t1 | t
| 2 | (2,) | t | t2 | f
WITH q AS MATERIALIZED (SELECT t AS h FROM t), r (g) AS (SELECT h FROM q) SELECT (g).* FROM r WHERE (g).id = 1;
: id integer | name character varying
| 1 | a
WITH q AS (SELECT t AS h FROM t) SELECT (h).missing FROM q;
! 42703
SELECT (h).name, (g).day, g IS NULL FROM (SELECT t AS h, u AS g FROM t LEFT JOIN u USING (id) OFFSET 0) s;
: name character varying | day date | ?column? boolean
| a | 2024-02-29 | f
| NULL | NULL | t
SELECT (SELECT t FROM t ORDER BY id LIMIT 1).name, ((SELECT u FROM u WHERE false)).day;
: name character varying | day date
| a | NULL
SELECT (x.h).id FROM u, LATERAL (SELECT t AS h FROM t WHERE t.id > u.id) x;
: id integer
| 2
SELECT (h).id FROM (SELECT t AS h FROM t UNION ALL SELECT t FROM t WHERE id = 1 UNION ALL SELECT NULL) s;
: id integer
| 1
| 2
| 1
| NULL
SELECT (h).id, n FROM (SELECT t AS h, count(*) AS n FROM t GROUP BY t) s;
: id integer | n bigint
| 2 | 1
| 1 | 1
SELECT (h).id FROM (SELECT DISTINCT t AS h FROM t) s;
: id integer
| 2
| 1
SELECT (h).id FROM t, LATERAL (VALUES (t)) v (h);
: id integer
| 1
| 2
WITH RECURSIVE r AS (SELECT t AS h FROM t WHERE id = 1 UNION ALL SELECT t FROM t, r WHERE t.id = (r.h).id + 1) SELECT (h).* FROM r;
: id integer | name character varying
| 1 | a
| 2 | NULL
WITH RECURSIVE r AS (SELECT t AS h FROM t UNION ALL SELECT u FROM u, r WHERE false) SELECT (h).id FROM r;
! 42846
WITH changed AS (UPDATE t SET name = name WHERE id = 1 RETURNING t AS h) SELECT (h).name FROM changed;
: name character varying
| a

-- Through expressions, aggregates, windows and arrays.
SELECT (coalesce(a, b)).id, (CASE WHEN a.id = 1 THEN a ELSE b END).name FROM t a RIGHT JOIN t b ON a.id = b.id - 1;
: id integer | name character varying
| 1 | a
| 1 | a
SELECT (array_agg(t ORDER BY id DESC))[1].id, array_agg(t ORDER BY id) FROM t;
: id integer | array_agg t[]
| 2 | {"(1,a)","(2,)"}
SELECT (lag(t) OVER (ORDER BY id)).name, (first_value(t) OVER (ORDER BY id)).id FROM t;
: name character varying | id integer
| NULL | 1
| a | 1
WITH q AS (SELECT array_agg(t) AS rows FROM t) SELECT e.id, e.name FROM q, unnest(q.rows) e;
: id integer | name character varying
| 2 | NULL
| 1 | a
SELECT (unnest(ARRAY(SELECT t FROM t))).id;
: id integer
| 2
| 1
WITH q AS (SELECT s AS outer_row FROM (SELECT t AS h, 5 AS n FROM t) s) SELECT ((outer_row).h).id, (outer_row).n FROM q;
: id integer | n integer
| 2 | 5
| 1 | 5
WITH q AS (SELECT ROW(1, 'x'::text) AS r) SELECT (r).f2 FROM q;
: f2 text
| x
WITH q AS (SELECT t AS h FROM t) SELECT (jsonb_populate_record(h, '{"name": "z"}')).name, to_jsonb(h) FROM q;
: name character varying | to_jsonb jsonb
| z | {"id": 2, "name": null}
| z | {"id": 1, "name": "a"}

-- In definitions.
CREATE VIEW ids AS WITH q AS (SELECT t AS h FROM t) SELECT (q.h).name FROM q;
= CREATE VIEW
CREATE VIEW wrapped AS SELECT t AS h FROM t;
= CREATE VIEW
CREATE TABLE kept AS SELECT u AS h FROM u;
= SELECT 1
SELECT (h).id, pg_typeof(h) FROM wrapped;
: id integer | pg_typeof regtype
| 2 | t
| 1 | t
SELECT (h).day, h FROM kept;
: day date | h u
| 2024-02-29 | (1,2024-02-29)
SELECT attrelid::regclass, atttypid::regtype FROM pg_attribute WHERE attrelid IN ('wrapped'::regclass, 'kept'::regclass) AND attname = 'h';
: attrelid regclass | atttypid regtype
| wrapped | t
| kept | u
CREATE VIEW unwrapped AS SELECT (h).name FROM wrapped;
= CREATE VIEW
ALTER TABLE t RENAME name TO title;
= ALTER TABLE
SELECT * FROM ids;
: name character varying
| NULL
| a
SELECT (h).title FROM wrapped;
: title character varying
| NULL
| a
SELECT * FROM unwrapped;
: name character varying
| NULL
| a
ALTER TABLE t ADD extra int DEFAULT 7;
= ALTER TABLE
SELECT (h).extra, h FROM wrapped;
: extra integer | h t
| 7 | (2,,7)
| 7 | (1,a,7)
DROP TABLE u;
! 2BP01
WITH q AS (SELECT t AS h FROM t) INSERT INTO t SELECT (h).id + 2, (h).title FROM q RETURNING t;
: t t
| (4,,7)
| (3,a,7)
= INSERT 0 2
