-- Checks and indexes take any immutable expression.
CREATE TYPE size AS ENUM ('s', 'm', 'l');
= CREATE TYPE
CREATE TABLE t (
  id int PRIMARY KEY,
  email varchar(40) CHECK (email ~* '^[a-z]+@[a-z.]+$'),
  price numeric CHECK (price BETWEEN 0.5 AND 100),
  doc jsonb CHECK (jsonb_typeof(doc) = 'object' AND doc ? 'k'),
  tags text[] CHECK (cardinality(tags) < 3 AND NOT 'bad' LIKE ANY (tags) AND tags[1:1] <> '{x}'),
  fit size CHECK (fit > 's'),
  day date CHECK (day + interval '1 month' < '2030-01-01'),
  code char(3) CHECK (concat(code, id) <> 'no 9'),
  ratio float8 CHECK (1 / ratio < greatest(2, id)));
= CREATE TABLE
INSERT INTO t VALUES (1, 'A@b.c', 1.50, '{"k": "1"}', '{a}', 'm', '2029-11-30', 'ok', 1);
= INSERT 0 1
INSERT INTO t (id) VALUES (2);
= INSERT 0 1
INSERT INTO t (id, email) VALUES (9, 'a b');
! 23514
INSERT INTO t (id, price) VALUES (9, 100.01);
! 23514
INSERT INTO t (id, price) VALUES (9, 'NaN');
! 23514
INSERT INTO t (id, doc) VALUES (9, '["k"]');
! 23514
INSERT INTO t (id, tags) VALUES (9, '{a,b%}');
! 23514
INSERT INTO t (id, tags) VALUES (9, '{x,y}');
! 23514
INSERT INTO t (id, fit) VALUES (9, 's');
! 23514
INSERT INTO t (id, day) VALUES (9, '2029-12-01');
! 23514
INSERT INTO t (id, code) VALUES (9, 'no');
! 23514
UPDATE t SET ratio = 0.5;
! 23514
UPDATE t SET ratio = 0;
! 22012
ALTER TABLE t ADD CHECK (md5(email) = '');
! 23514
UPDATE t SET doc = jsonb_build_object('k', '2', 'long', repeat('x', 100000)) WHERE id = 2;
= UPDATE 1

-- An index, with the errors of its expression.
CREATE UNIQUE INDEX by_k ON t (((doc ->> 'k')::int));
= CREATE INDEX
CREATE INDEX ON t (split_part(email, '@', 2), (price * 2) DESC) WHERE doc @> '{"k": "1"}';
= CREATE INDEX
CREATE INDEX ON t ((doc -> 'k'), (tags[1]));
= CREATE INDEX
SELECT indexname FROM pg_indexes WHERE tablename = 't' AND indexname ~ 'split|by';
: indexname name
| by_k
| t_split_part_expr_idx
INSERT INTO t (id, doc) VALUES (9, '{"k": 2}');
! 23505
INSERT INTO t (id, doc) VALUES (9, '{"k": "x"}');
! 22P02
CREATE INDEX ON t ((email::int));
! 22P02
SELECT id FROM t WHERE (doc ->> 'k')::int = 2;
: id integer
| 2
SELECT id FROM t WHERE split_part(email, '@', 2) = 'b.c' AND price * 2 = 3 AND doc @> '{"k": "1"}';
: id integer
| 1
CREATE INDEX ON t ((day::timestamptz));
! 42P17
CREATE INDEX ON t (id) WHERE day < now();
! 42P17
CREATE INDEX ON t ((ROW(id, id)));
! 42P16
CREATE INDEX ON t ((doc::json));
! 42704

-- ON CONFLICT finds an index by its expressions.
INSERT INTO t (id, doc) VALUES (9, '{"k": 1}') ON CONFLICT (((doc ->> 'k')::int)) DO UPDATE SET price = 7 RETURNING id, price;
: id integer | price numeric
| 1 | 7
= INSERT 0 1
CREATE UNIQUE INDEX ON t (lower(email), fit) WHERE price > 1;
= CREATE INDEX
INSERT INTO t (id, email, fit, price) VALUES (9, 'a@B.c', 'm', 2) ON CONFLICT (fit, lower(email)) WHERE price > 1 DO NOTHING;
= INSERT 0 0
INSERT INTO t (id) VALUES (9) ON CONFLICT (fit, lower(email)) DO NOTHING;
! 42P10
INSERT INTO t (id) VALUES (9) ON CONFLICT (upper(email)) DO NOTHING;
! 42P10
INSERT INTO t (id) VALUES (1) ON CONFLICT ((id) int4_ops) DO NOTHING;
= INSERT 0 0

-- They follow changes of their columns and types.
ALTER TABLE t RENAME doc TO body;
= ALTER TABLE
ALTER TYPE size ADD VALUE 'xs' BEFORE 's';
= ALTER TYPE
ALTER TYPE size ADD VALUE 'xl';
= ALTER TYPE
UPDATE t SET fit = 'xs';
! 23514
UPDATE t SET fit = 'xl';
= UPDATE 2
ALTER TABLE t ALTER price TYPE int, ALTER email TYPE text, ALTER code TYPE char(4);
= ALTER TABLE
UPDATE t SET price = 0;
! 23514
INSERT INTO t (id, code) VALUES (9, 'no');
= INSERT 0 1
INSERT INTO t (id, body) VALUES (10, '{"k": 2}');
! 23505
DELETE FROM t WHERE (body ->> 'k')::int > 0;
= DELETE 2
ALTER TABLE t DROP body;
= ALTER TABLE
SELECT indexname FROM pg_indexes WHERE tablename = 't';
: indexname name
| t_pkey
| t_lower_fit_idx

-- An index on a constant allows one row.
CREATE TABLE single (a int);
= CREATE TABLE
CREATE UNIQUE INDEX ON single ((true));
= CREATE INDEX
INSERT INTO single VALUES (1), (2);
! 23505

-- An index expression fails as it would in a query.
CREATE TABLE squares (n int);
= CREATE TABLE
CREATE INDEX ON squares ((n * n), (100 / n));
= CREATE INDEX
INSERT INTO squares VALUES (100000);
! 22003
INSERT INTO squares VALUES (0);
! 22012
INSERT INTO squares VALUES (2000);
= INSERT 0 1
CREATE INDEX ON squares ((n * n * n));
! 22003
