SELECT ' +12 '::int2, '-2147483648'::int4, ' 1.5e1 '::float8, '.5'::numeric, '1.'::numeric, '-INF'::float4;
: int2 smallint | int4 integer | float8 double precision | numeric numeric | numeric numeric | float4 real
| 12 | -2147483648 | 15 | 0.5 | 1 | -Infinity
SELECT '32768'::int2;
! 22003
SELECT '1.0'::int;
! 22P02
SELECT ''::int8;
! 22P02
SELECT '1e400'::float8;
! 22003
SELECT '1e-46'::float4;
! 22003
SELECT '1e'::numeric;
! 22P02
SELECT ' TRUE '::bool, 'y'::bool, 'on'::bool, '1'::bool, 'fal'::bool, 'of'::bool, 2::bool, true::int, true::text, false::char(3);
: bool boolean | bool boolean | bool boolean | bool boolean | bool boolean | bool boolean | bool boolean | int4 integer | text text | bpchar character
| t | t | t | t | f | f | t | 1 | true | fal
SELECT 'o'::bool;
! 22P02
SELECT 1::int8::bool;
! 42846

-- Floats round ties to even, and numeric away from zero.
SELECT 2.5::int, (-2.5)::int, 2.5::float8::int, 3.5::float4::int2, 0.1::float4::float8, 0.1::float4::numeric, (1 / 3::float8)::numeric, 1e20::float8::numeric;
: int4 integer | int4 integer | int4 integer | int2 smallint | float8 double precision | numeric numeric | numeric numeric | numeric numeric
| 3 | -3 | 2 | 4 | 0.10000000149011612 | 0.1 | 0.333333333333333 | 100000000000000000000
SELECT 32768::int2;
! 22003
SELECT 2147483647.5::int;
! 22003
SELECT 9223372036854775807::float8::int8;
! 22003
SELECT 'nan'::float8::int;
! 22003
SELECT 'nan'::numeric::int;
! 0A000
SELECT 1e39::float8::float4;
! 22003
SELECT 1e400::float8;
! 22003

-- An explicit cast truncates a string; an assignment drops only spaces.
SELECT 'héllo'::varchar(2), 'é'::char(3), 'abc'::char, 'a'::char(3)::text, 'a'::char(3)::varchar, 12345::varchar(3);
: varchar character varying | bpchar character | bpchar character | text text | varchar character varying | varchar character varying
| hé | "é  " | a | a | a | 123
SELECT 'a'::char(3) = 'a ', 'a'::char(3) = 'a '::text, 'a'::char(3) = 'a '::varchar, 'a'::varchar = 'a ';
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | f | t | f
CREATE TABLE labels (id int PRIMARY KEY, v varchar(2), c char(2));
= CREATE TABLE
INSERT INTO labels VALUES (1, 'ab  ', 'é'), (2, 12, 1) RETURNING *;
: id integer | v character varying | c character
| 1 | ab | "é "
| 2 | 12 | "1 "
= INSERT 0 2
INSERT INTO labels VALUES (3, 'abc', 'a');
! 22001
INSERT INTO labels VALUES (3, 'a', 'abc');
! 22001
SELECT 'a'::varchar(0);
! 22023

SELECT timestamp '2024-01-02 03:04:05.5'::timestamp(0), timestamp '1999-01-02 03:04:05.5'::timestamp(0), time '23:59:59.96'::time(1), timestamptz '2024-01-02 03:04:05.678'::timestamptz(2);
: timestamp timestamp without time zone | timestamp timestamp without time zone | time time without time zone | timestamptz timestamp with time zone
| 2024-01-02 03:04:06 | 1999-01-02 03:04:05 | 24:00:00 | 2024-01-02 03:04:05.68+00
SELECT timestamp '1969-12-31 23:00'::date, timestamp '1969-12-31 23:00'::time, date '2024-01-02'::timestamp, timestamp 'infinity'::date, timestamp 'infinity'::time;
: date date | time time without time zone | timestamp timestamp without time zone | date date | time time without time zone
| 1969-12-31 | 23:00:00 | 2024-01-02 00:00:00 | infinity | NULL
SELECT date '300000-01-01'::timestamp;
! 22008
SELECT date '2024-01-02'::int;
! 42846
SELECT date '2024-01-02'::time;
! 42846
SELECT date(timestamp '2024-01-02 03:04'), int4(2.5), text(1), float8('1.5');
: date date | int4 integer | text text | float8 double precision
| 2024-01-02 | 3 | 1 | 1.5

SELECT 'A0EEBC999C0B4EF8BB6D6BB9BD380A11'::uuid, '{a0eebc99-9c0b4ef8-bb6d6bb9-bd380a11}'::uuid::text;
: uuid uuid | text text
| a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11 | a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11
SELECT 'a0eebc99'::uuid;
! 22P02
SELECT '\x1'::bytea;
! 22023
SELECT 'a\b'::bytea;
! 22P02

-- Common types.
SELECT coalesce(1::int2, 1::int8), coalesce(1, 1.5), coalesce(1.5, 1::float4), coalesce('a'::varchar, 'b'::text), coalesce(date '2024-01-02', now()), coalesce(ARRAY[1], ARRAY[1.5]), coalesce('a', 'b');
: coalesce bigint | coalesce numeric | coalesce real | coalesce character varying | coalesce timestamp with time zone | coalesce numeric[] | coalesce text
| 1 | 1 | 1.5 | a | 2024-01-02 00:00:00+00 | {1} | a
SELECT coalesce(1, 'a'::text);
! 42804
SELECT coalesce(date '2024-01-02', time '03:04');
! 42846
SELECT coalesce('1'::json, '1'::jsonb);
! 42846
