CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TABLE dense (id int PRIMARY KEY, n int, body text);
CREATE TABLE sparse (id bigint PRIMARY KEY, n int);
CREATE TABLE named (id text PRIMARY KEY, n int);
CREATE TABLE paired (id int, line int, n int, PRIMARY KEY (id, line));
CREATE TABLE random_keys (id uuid PRIMARY KEY, n int);
CREATE TABLE keyless (id int, n int);
CREATE TABLE parts (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF parts FOR VALUES FROM (MINVALUE) TO (1000);
CREATE TABLE high PARTITION OF parts DEFAULT;
INSERT INTO dense SELECT n, n, repeat('x', 100) FROM generate_series(0, 5000) n;
INSERT INTO sparse SELECT (n - 100) * 1000000007::bigint, n FROM generate_series(1, 3000) n;
INSERT INTO named SELECT md5(n::text), n FROM generate_series(1, 3000) n;
INSERT INTO paired SELECT n / 3, n % 3, n FROM generate_series(1, 3000) n;
INSERT INTO random_keys SELECT md5(n::text)::uuid, n FROM generate_series(1, 3000) n;
INSERT INTO keyless SELECT n % 10, n FROM generate_series(1, 3000) n;
INSERT INTO parts SELECT n, n FROM generate_series(1, 3000) n;
CREATE MATERIALIZED VIEW kept AS SELECT id, n FROM dense;
CREATE VIEW even AS SELECT id, n FROM dense WHERE n % 2 = 0;
ANALYZE;
-- These rows lie beyond `relpages`, or in a table that has none.
INSERT INTO dense SELECT n, n FROM generate_series(100000, 100500) n;
CREATE TABLE fresh AS SELECT id, n FROM dense;

CREATE TABLE kinds (
  id serial PRIMARY KEY, price numeric(10, 2), ratio float8, day date, at timestamptz, span interval, tags text[], doc jsonb,
  mood mood, raw bytea, flag bool
);
INSERT INTO kinds VALUES (1, 1.50, 0.25, '2024-02-29', '2024-02-29 12:00+00', '1 day', '{a,b}', '{"a": 1}', 'glad', '\x01', true);
INSERT INTO kinds (id) VALUES (2);
