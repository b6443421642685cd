-- Checks and indexes take any immutable expression.
CREATE TYPE size AS ENUM ('s', 'm', 'l');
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
INSERT INTO t VALUES (1, 'A@b.c', 1.50, '{"k": "1"}', '{a}', 'm', '2029-11-30', 'ok', 1);
INSERT INTO t (id) VALUES (2);
INSERT INTO t (id, email) VALUES (9, 'a b');
INSERT INTO t (id, price) VALUES (9, 100.01);
INSERT INTO t (id, price) VALUES (9, 'NaN');
INSERT INTO t (id, doc) VALUES (9, '["k"]');
INSERT INTO t (id, tags) VALUES (9, '{a,b%}');
INSERT INTO t (id, tags) VALUES (9, '{x,y}');
INSERT INTO t (id, fit) VALUES (9, 's');
INSERT INTO t (id, day) VALUES (9, '2029-12-01');
INSERT INTO t (id, code) VALUES (9, 'no');
UPDATE t SET ratio = 0.5;
UPDATE t SET ratio = 0;
ALTER TABLE t ADD CHECK (md5(email) = '');
UPDATE t SET doc = jsonb_build_object('k', '2', 'long', repeat('x', 100000)) WHERE id = 2;

-- An index, with the errors of its expression.
CREATE UNIQUE INDEX by_k ON t (((doc ->> 'k')::int));
CREATE INDEX ON t (split_part(email, '@', 2), (price * 2) DESC) WHERE doc @> '{"k": "1"}';
CREATE INDEX ON t ((doc -> 'k'), (tags[1]));
SELECT indexname FROM pg_indexes WHERE tablename = 't' AND indexname ~ 'split|by';
INSERT INTO t (id, doc) VALUES (9, '{"k": 2}');
INSERT INTO t (id, doc) VALUES (9, '{"k": "x"}');
CREATE INDEX ON t ((email::int));
SELECT id FROM t WHERE (doc ->> 'k')::int = 2;
SELECT id FROM t WHERE split_part(email, '@', 2) = 'b.c' AND price * 2 = 3 AND doc @> '{"k": "1"}';
CREATE INDEX ON t ((day::timestamptz));
CREATE INDEX ON t (id) WHERE day < now();
CREATE INDEX ON t ((ROW(id, id)));
CREATE INDEX ON t ((doc::json));

-- ON CONFLICT finds an index by its expressions.
INSERT INTO t (id, doc) VALUES (9, '{"k": 1}') ON CONFLICT (((doc ->> 'k')::int)) DO UPDATE SET price = 7 RETURNING id, price;
CREATE UNIQUE INDEX ON t (lower(email), fit) WHERE price > 1;
INSERT INTO t (id, email, fit, price) VALUES (9, 'a@B.c', 'm', 2) ON CONFLICT (fit, lower(email)) WHERE price > 1 DO NOTHING;
INSERT INTO t (id) VALUES (9) ON CONFLICT (fit, lower(email)) DO NOTHING;
INSERT INTO t (id) VALUES (9) ON CONFLICT (upper(email)) DO NOTHING;
INSERT INTO t (id) VALUES (1) ON CONFLICT ((id) int4_ops) DO NOTHING;

-- They follow changes of their columns and types.
ALTER TABLE t RENAME doc TO body;
ALTER TYPE size ADD VALUE 'xs' BEFORE 's';
ALTER TYPE size ADD VALUE 'xl';
UPDATE t SET fit = 'xs';
UPDATE t SET fit = 'xl';
ALTER TABLE t ALTER price TYPE int, ALTER email TYPE text, ALTER code TYPE char(4);
UPDATE t SET price = 0;
INSERT INTO t (id, code) VALUES (9, 'no');
INSERT INTO t (id, body) VALUES (10, '{"k": 2}');
DELETE FROM t WHERE (body ->> 'k')::int > 0;
ALTER TABLE t DROP body;
SELECT indexname FROM pg_indexes WHERE tablename = 't';

-- An index on a constant allows one row.
CREATE TABLE single (a int);
CREATE UNIQUE INDEX ON single ((true));
INSERT INTO single VALUES (1), (2);
