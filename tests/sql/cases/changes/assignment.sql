-- How values are converted when they are stored, and that every type returns what it was given.
CREATE TABLE t (i smallint, d numeric(4, 2), v varchar(3), c char(3), s text, b bool, day date, at timestamptz, r real);
= CREATE TABLE
INSERT INTO t (i) VALUES (1.5), (2.5), (2.5::float8), ('7'), (8::bigint) RETURNING i;
: i smallint
| 2
| 3
| 2
| 7
| 8
= INSERT 0 5
INSERT INTO t (i) VALUES (32768);
! 22003
INSERT INTO t (i) VALUES ('1.5');
! 22P02
INSERT INTO t (i) VALUES ('1'::text);
! 42804
INSERT INTO t (i) VALUES (true);
! 42804
INSERT INTO t (d) VALUES (1), (1.005), (-99.994), (0.1::float8) RETURNING d;
: d numeric
| 1.00
| 1.01
| -99.99
| 0.10
= INSERT 0 4
INSERT INTO t (d) VALUES (99.995);
! 22003
INSERT INTO t (v, c) VALUES ('äöü', 'ä'), ('ab    ', 'abc  '), (12, 1) RETURNING v, c, length(c);
: v character varying | c character | length integer
| äöü | "ä  " | 1
| "ab " | abc | 3
| 12 | "1  " | 1
= INSERT 0 3
INSERT INTO t (v) VALUES ('abcd');
! 22001
INSERT INTO t (c) VALUES ('abcd');
! 22001
INSERT INTO t (s) VALUES (1.50), (true), (date '2020-01-02'), ('a'::char(3)) RETURNING s;
: s text
| 1.50
| true
| 2020-01-02
| a
= INSERT 0 4
INSERT INTO t (b) VALUES ('yes'), ('0') RETURNING b;
: b boolean
| t
| f
= INSERT 0 2
INSERT INTO t (b) VALUES (1);
! 42804
INSERT INTO t (day, at) VALUES (timestamp '2020-01-02 23:59', date '2020-01-02') RETURNING day, at;
: day date | at timestamp with time zone
| 2020-01-02 | 2020-01-02 00:00:00+00
= INSERT 0 1
INSERT INTO t (day) VALUES ('2021-02-29');
! 22008
INSERT INTO t (r) VALUES (0.1), (16777217) RETURNING r, r::float8;
: r real | r double precision
| 0.1 | 0.10000000149011612
| 1.6777216e+07 | 16777216
= INSERT 0 2
INSERT INTO t (r) VALUES (1e39);
! 22003
UPDATE t SET i = i * 10000 WHERE i = 7;
! 22003
UPDATE t SET d = d / 3 WHERE d = 1 RETURNING d;
: d numeric
| 0.33
= UPDATE 1
UPDATE t SET v = v || 'xy' WHERE v = '12';
! 22001

CREATE TABLE kinds (id int PRIMARY KEY, n numeric, raw bytea, t time, ts timestamp(0), span interval, u uuid, j json,
  jb jsonb, ints int[], words varchar(3)[]);
= CREATE TABLE
INSERT INTO kinds VALUES (1, 1.500, '\x00ff', '23:59:59.5', '2020-01-01 00:00:00.6', '1 year -2 days 03:00',
  'A0EEBC999C0B4EF8BB6D6BB9BD380A11', '{"b":1,  "a":2}', '{"b":1,  "a":2.0}', '{{1,2},{3,NULL}}', ARRAY['a b', '']);
= INSERT 0 1
INSERT INTO kinds VALUES (2, 1e40, '', '00:00', '0001-01-01', '0', NULL, 'null', 'null', '{}', '{NULL}');
= INSERT 0 1
SELECT id, n, raw, t, ts, span FROM kinds;
: id integer | n numeric | raw bytea | t time without time zone | ts timestamp without time zone | span interval
| 1 | 1.500 | \x00ff | 23:59:59.5 | 2020-01-01 00:00:01 | 1 year -2 days +03:00:00
| 2 | 10000000000000000000000000000000000000000 | \x | 00:00:00 | 0001-01-01 00:00:00 | 00:00:00
SELECT u, j, jb, ints, words FROM kinds;
: u uuid | j json | jb jsonb | ints integer[] | words character varying[]
| a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11 | {"b":1,  "a":2} | {"a": 2.0, "b": 1} | {{1,2},{3,NULL}} | {"a b",""}
| NULL | null | null | {} | {NULL}
SELECT id FROM kinds WHERE n = 1.5 AND span > '300 days' AND jb = '{"a": 2, "b": 1}' AND 'a b' = ANY (words);
: id integer
| 1
SELECT sum(n), max(span), min(ints), count(jb) FROM kinds;
: sum numeric | max interval | min integer[] | count bigint
| 10000000000000000000000000000000000000001.500 | 1 year -2 days +03:00:00 | {} | 2
UPDATE kinds SET words = '{abcd}';
! 22001
UPDATE kinds SET jb = '{bad}';
! 22P02
