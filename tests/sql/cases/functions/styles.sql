-- DateStyle, IntervalStyle, bytea_output and extra_float_digits. A statement is repeated to meet its cached plan.
CREATE TABLE moments (id int PRIMARY KEY, d date, t timestamp, z timestamptz);
= CREATE TABLE
INSERT INTO moments VALUES (1, '2024-03-09', '2024-03-09 14:05:06.5', '2024-07-09 14:00+00');
= INSERT 0 1
SET TIME ZONE 'Europe/Berlin';
= SET
SET DateStyle = SQL;
= SET
SHOW DateStyle;
: DateStyle text
| SQL, MDY
= SHOW
SELECT d, t, z, d::text, ARRAY[d], to_json(d), to_json(z) FROM moments ORDER BY id;
: d date | t timestamp without time zone | z timestamp with time zone | d text | array date[] | to_json json | to_json json
| 03/09/2024 | 03/09/2024 14:05:06.5 | 07/09/2024 16:00:00 CEST | 03/09/2024 | {03/09/2024} | "\"2024-03-09\"" | "\"2024-07-09T16:00:00+02:00\""
SELECT '01/02/03'::date, '8 Jan 1999'::date::text, '0044-03-15 BC'::timestamp;
: date date | text text | timestamp timestamp without time zone
| 01/02/2003 | 01/08/1999 | 03/15/0044 00:00:00 BC
SET DateStyle = Postgres;
= SET
SHOW DateStyle;
: DateStyle text
| Postgres, MDY
= SHOW
SELECT d, t, z, d::text, ARRAY[d], to_json(d), to_json(z) FROM moments ORDER BY id;
: d date | t timestamp without time zone | z timestamp with time zone | d text | array date[] | to_json json | to_json json
| 03-09-2024 | Sat Mar 09 14:05:06.5 2024 | Tue Jul 09 16:00:00 2024 CEST | 03-09-2024 | {03-09-2024} | "\"2024-03-09\"" | "\"2024-07-09T16:00:00+02:00\""
SELECT '01/02/03'::date, '8 Jan 1999'::date::text, '0044-03-15 BC'::timestamp;
: date date | text text | timestamp timestamp without time zone
| 01-02-2003 | 01-08-1999 | Fri Mar 15 00:00:00 0044 BC
SET DateStyle = German;
= SET
SHOW DateStyle;
: DateStyle text
| German, DMY
= SHOW
SELECT d, t, z, d::text, ARRAY[d], to_json(d), to_json(z) FROM moments ORDER BY id;
: d date | t timestamp without time zone | z timestamp with time zone | d text | array date[] | to_json json | to_json json
| 09.03.2024 | 09.03.2024 14:05:06.5 | 09.07.2024 16:00:00 CEST | 09.03.2024 | {09.03.2024} | "\"2024-03-09\"" | "\"2024-07-09T16:00:00+02:00\""
SELECT '01/02/03'::date, '8 Jan 1999'::date::text, '0044-03-15 BC'::timestamp;
: date date | text text | timestamp timestamp without time zone
| 01.02.2003 | 08.01.1999 | 15.03.0044 00:00:00 BC
SET DateStyle = 'sql';
= SET
SHOW DateStyle;
: DateStyle text
| SQL, DMY
= SHOW
SELECT d, t, z, d::text, ARRAY[d], to_json(d), to_json(z) FROM moments ORDER BY id;
: d date | t timestamp without time zone | z timestamp with time zone | d text | array date[] | to_json json | to_json json
| 09/03/2024 | 09/03/2024 14:05:06.5 | 09/07/2024 16:00:00 CEST | 09/03/2024 | {09/03/2024} | "\"2024-03-09\"" | "\"2024-07-09T16:00:00+02:00\""
SELECT '01/02/03'::date, '8 Jan 1999'::date::text, '0044-03-15 BC'::timestamp;
: date date | text text | timestamp timestamp without time zone
| 01/02/2003 | 08/01/1999 | 15/03/0044 00:00:00 BC
SET DateStyle = Postgres, European;
= SET
SHOW DateStyle;
: DateStyle text
| Postgres, DMY
= SHOW
SELECT d, t, z, d::text, ARRAY[d], to_json(d), to_json(z) FROM moments ORDER BY id;
: d date | t timestamp without time zone | z timestamp with time zone | d text | array date[] | to_json json | to_json json
| 09-03-2024 | Sat 09 Mar 14:05:06.5 2024 | Tue 09 Jul 16:00:00 2024 CEST | 09-03-2024 | {09-03-2024} | "\"2024-03-09\"" | "\"2024-07-09T16:00:00+02:00\""
SELECT '01/02/03'::date, '8 Jan 1999'::date::text, '0044-03-15 BC'::timestamp;
: date date | text text | timestamp timestamp without time zone
| 01-02-2003 | 08-01-1999 | Fri 15 Mar 00:00:00 0044 BC
SET DateStyle = ISO, YMD;
= SET
SHOW DateStyle;
: DateStyle text
| ISO, YMD
= SHOW
SELECT d, t, z, d::text, ARRAY[d], to_json(d), to_json(z) FROM moments ORDER BY id;
: d date | t timestamp without time zone | z timestamp with time zone | d text | array date[] | to_json json | to_json json
| 2024-03-09 | 2024-03-09 14:05:06.5 | 2024-07-09 16:00:00+02 | 2024-03-09 | {2024-03-09} | "\"2024-03-09\"" | "\"2024-07-09T16:00:00+02:00\""
SELECT '01/02/03'::date, '8 Jan 1999'::date::text, '0044-03-15 BC'::timestamp;
: date date | text text | timestamp timestamp without time zone
| 2001-02-03 | 1999-01-08 | 0044-03-15 00:00:00 BC
SET DateStyle = 'ISO, SQL';
! 22023
SET DateStyle = 'soon';
! 22023

-- What is stored does not depend on the styles of its writer or its reader.
RESET DateStyle;
= RESET
CREATE VIEW january AS SELECT '01/02/2024'::date AS d;
= CREATE VIEW
SET DateStyle = German;
= SET
SET IntervalStyle = sql_standard;
= SET
SET extra_float_digits = -10;
= SET
SET bytea_output = escape;
= SET
CREATE TABLE kept (days date[], span interval, floats float8[], bytes bytea[], due date DEFAULT '02.01.2024');
= CREATE TABLE
INSERT INTO kept VALUES ('{02.01.2024}', '-1 2:00', '{0.123456789012}', ARRAY['\x00415c7f0a'::bytea]);
= INSERT 0 1
SELECT * FROM kept, january;
: days date[] | span interval | floats double precision[] | bytes bytea[] | due date | d date
| {02.01.2024} | -1 2:00:00 | {0.12346} | {"\\000A\\\\\\177\\012"} | 02.01.2024 | 02.01.2024
@ ["31.12.2024"]
SELECT $1::date;
: date date
| 31.12.2024
RESET ALL;
= RESET
SET TIME ZONE 'UTC';
= SET
SELECT * FROM kept, january;
: days date[] | span interval | floats double precision[] | bytes bytea[] | due date | d date
| {2024-01-02} | -1 days -02:00:00 | {0.123456789012} | {"\\x00415c7f0a"} | 2024-01-02 | 2024-01-02

CREATE TABLE spans (id serial, i interval);
= CREATE TABLE
INSERT INTO spans (i) VALUES ('0'), ('14 mons'), ('-14 mons'), ('3 days 4:05:06.7'), ('-3 days -10:00'), ('1 day -1 s'), ('-0.5 s'),
  ('1 year -2 days 1 min'), ('-1 mon 1 s');
= INSERT 0 9
SET IntervalStyle = postgres_verbose;
= SET
SELECT i, i::text::interval = i, to_json(i) FROM spans ORDER BY id;
: i interval | ?column? boolean | to_json json
| @ 0 | t | "\"@ 0\""
| @ 1 year 2 mons | t | "\"@ 1 year 2 mons\""
| @ 1 year 2 mons ago | t | "\"@ 1 year 2 mons ago\""
| @ 3 days 4 hours 5 mins 6.7 secs | t | "\"@ 3 days 4 hours 5 mins 6.7 secs\""
| @ 3 days 10 hours ago | t | "\"@ 3 days 10 hours ago\""
| @ 1 day -1 sec | t | "\"@ 1 day -1 sec\""
| @ 0.5 secs ago | t | "\"@ 0.5 secs ago\""
| @ 1 year -2 days 1 min | t | "\"@ 1 year -2 days 1 min\""
| @ 1 mon -1 sec ago | t | "\"@ 1 mon -1 sec ago\""
SELECT interval '-1 day 2 hours'::text;
: text text
| @ 1 day -2 hours ago
SET IntervalStyle = sql_standard;
= SET
SELECT i, i::text::interval = i, to_json(i) FROM spans ORDER BY id;
: i interval | ?column? boolean | to_json json
| 0 | t | "\"0\""
| 1-2 | t | "\"1-2\""
| -1-2 | t | "\"-1-2\""
| 3 4:05:06.7 | t | "\"3 4:05:06.7\""
| -3 10:00:00 | t | "\"-3 10:00:00\""
| +0-0 +1 -0:00:01 | t | "\"+0-0 +1 -0:00:01\""
| -0:00:00.5 | t | "\"-0:00:00.5\""
| +1-0 -2 +0:01:00 | t | "\"+1-0 -2 +0:01:00\""
| -0-1 +0 +0:00:01 | t | "\"-0-1 +0 +0:00:01\""
SELECT interval '-1 day 2 hours'::text;
: text text
| -1 2:00:00
SET IntervalStyle = ISO_8601;
= SET
SELECT i, i::text::interval = i, to_json(i) FROM spans ORDER BY id;
: i interval | ?column? boolean | to_json json
| PT0S | t | "\"PT0S\""
| P1Y2M | t | "\"P1Y2M\""
| P-1Y-2M | t | "\"P-1Y-2M\""
| P3DT4H5M6.7S | t | "\"P3DT4H5M6.7S\""
| P-3DT-10H | t | "\"P-3DT-10H\""
| P1DT-1S | t | "\"P1DT-1S\""
| PT-0.5S | t | "\"PT-0.5S\""
| P1Y-2DT1M | t | "\"P1Y-2DT1M\""
| P-1MT1S | t | "\"P-1MT1S\""
SELECT interval '-1 day 2 hours'::text;
: text text
| P-1DT2H
SET IntervalStyle = other;
! 22023
RESET IntervalStyle;
= RESET

SET extra_float_digits = 0;
= SET
SELECT 0.1::float8 + 0.2, 1234567.8::float4, 1e15::float8, 0.00001234::float8, 100::float8, pi()::text, '-0'::float8;
: ?column? double precision | float4 real | float8 double precision | float8 double precision | float8 double precision | pi text | float8 double precision
| 0.3 | 1.23457e+06 | 1e+15 | 1.234e-05 | 100 | 3.14159265358979 | -0
SET extra_float_digits = -13;
= SET
SELECT 0.1::float8 + 0.2, 1234567.8::float4, 1e15::float8, 0.00001234::float8, 100::float8, pi()::text, '-0'::float8;
: ?column? double precision | float4 real | float8 double precision | float8 double precision | float8 double precision | pi text | float8 double precision
| 0.3 | 1e+06 | 1e+15 | 1.2e-05 | 1e+02 | 3.1 | -0
SET extra_float_digits = 3;
= SET
SELECT 0.1::float8 + 0.2, 1234567.8::float4, 1e15::float8, 0.00001234::float8, 100::float8, pi()::text, '-0'::float8;
: ?column? double precision | float4 real | float8 double precision | float8 double precision | float8 double precision | pi text | float8 double precision
| 0.30000000000000004 | 1.2345678e+06 | 1e+15 | 1.234e-05 | 100 | 3.141592653589793 | -0
SET extra_float_digits = 4;
! 22023

-- Every form of a time zone.
SET TIME ZONE INTERVAL '+00:00' HOUR TO MINUTE;
= SET
SELECT current_setting('TimeZone'), z FROM moments;
: current_setting text | z timestamp with time zone
| <+00>-00 | 2024-07-09 14:00:00+00
SET TIME ZONE INTERVAL '-08:30' HOUR TO MINUTE;
= SET
SELECT current_setting('TimeZone'), z FROM moments;
: current_setting text | z timestamp with time zone
| <-08:30>+08:30 | 2024-07-09 05:30:00-08:30
SET TIME ZONE INTERVAL '2' HOUR;
= SET
SELECT current_setting('TimeZone'), z FROM moments;
: current_setting text | z timestamp with time zone
| <+02>-02 | 2024-07-09 16:00:00+02
SET TIME ZONE INTERVAL(0) '5:45';
= SET
SELECT current_setting('TimeZone'), z FROM moments;
: current_setting text | z timestamp with time zone
| <+05:45>-05:45 | 2024-07-09 19:45:00+05:45
SET TIME ZONE -3.5;
= SET
SELECT current_setting('TimeZone'), z FROM moments;
: current_setting text | z timestamp with time zone
| <-03:30>+03:30 | 2024-07-09 10:30:00-03:30
SET TIME ZONE '+02:00';
= SET
SELECT current_setting('TimeZone'), z FROM moments;
: current_setting text | z timestamp with time zone
| +02:00 | 2024-07-09 12:00:00-02
SET TIME ZONE 'utc';
= SET
SELECT current_setting('TimeZone'), z FROM moments;
: current_setting text | z timestamp with time zone
| UTC | 2024-07-09 14:00:00+00
SET TIME ZONE INTERVAL '1 day';
! 22023
SELECT '2024-01-01 12:00 NPT'::timestamptz, '2024-07-01 12:00 mesz'::timestamptz;
: timestamptz timestamp with time zone | timestamptz timestamp with time zone
| 2024-01-01 06:15:00+00 | 2024-07-01 10:00:00+00
SELECT * FROM pg_timezone_names WHERE name = 'Asia/Tokyo';
: name text | abbrev text | utc_offset interval | is_dst boolean
| Asia/Tokyo | JST | 09:00:00 | f
SELECT * FROM pg_timezone_abbrevs WHERE abbrev IN ('CEST', 'JST');
: abbrev text | utc_offset interval | is_dst boolean
| CEST | 02:00:00 | t
| JST | 09:00:00 | f

-- The fields of an interval.
SELECT interval '1:30' minute to second, interval '1 2' day to hour, interval '1-5' year, interval '1.2345' second(2), '7'::interval month;
: interval interval | interval interval | interval interval | interval interval | interval interval
| 00:01:30 | 1 day 02:00:00 | 1 year | 00:00:01.23 | 7 mons
CREATE TABLE restricted (a interval year to month, b interval day to second(1), c interval hour[]);
= CREATE TABLE
INSERT INTO restricted VALUES ('14', '1 2:03:04.56', '{1:59}');
= INSERT 0 1
SELECT * FROM restricted;
: a interval | b interval | c interval[]
| 1 year 2 mons | 1 day 02:03:04.6 | {01:00:00}
CREATE TABLE copied (a interval day, b interval year, c interval hour to minute, d interval minute to second);
= CREATE TABLE
INSERT INTO copied SELECT '3', '4', '5', '1:30';
= INSERT 0 1
SELECT * FROM copied;
: a interval | b interval | c interval | d interval
| 3 days | 4 years | 00:05:00 | 00:01:30
SELECT atttypmod, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'restricted'::regclass AND attnum > 0;
: atttypmod integer | format_type text
| 458751 | interval year to month
| 470286337 | interval day to second(1)
| 67174399 | interval hour[]

-- Encodings.
SELECT convert_to('é€', 'WIN1252'), convert_to('表', 'SJIS'), convert_from('\xe980', 'iso-8859-1'), convert('\xc1', 'KOI8R', 'WIN1251');
: convert_to bytea | convert_to bytea | convert_from text | convert bytea
| \xe980 | \x955c | "é" | \xe0
SELECT length('\x955c'::bytea, 'SJIS'), pg_char_to_encoding('latin9'), pg_encoding_to_char(24), pg_client_encoding();
: length integer | pg_char_to_encoding integer | pg_encoding_to_char name | pg_client_encoding name
| 1 | 16 | WIN1252 | UTF8
SELECT convert_to('€', 'LATIN1');
! 22P05
SELECT convert_from('\x81', 'WIN1252');
! 22P05
SELECT convert_from('\x95', 'SJIS');
! 22021
SELECT convert_to('a', 'morse');
! 22023

-- Rare forms of input.
SELECT timestamptz 'J2460000.25+02', timestamptz '2024-01-01 12:00+10:';
: timestamptz timestamp with time zone | timestamptz timestamp with time zone
| 2023-02-24 04:00:00+00 | 2024-01-01 02:00:00+00
SELECT time '12:00 Europe/Berlin';
! 22007

-- Definitions keep their meaning for a session with another order of day and month.
CREATE VIEW instants AS SELECT '01/02/2024 1:00'::timestamptz AS a, '01/02/2024 1:00+05'::timestamptz AS b;
= CREATE VIEW
CREATE DOMAIN recent AS date CHECK (VALUE > '01/02/2024');
= CREATE DOMAIN
CREATE TABLE checked (d date CHECK (d > '01/02/2024'), r recent, z timestamptz DEFAULT least(now(), '01/02/2024'));
= CREATE TABLE
SET DateStyle = DMY;
= SET
ALTER TABLE checked ALTER d TYPE timestamp;
= ALTER TABLE
INSERT INTO checked VALUES ('2024-01-15', '2024-01-15');
= INSERT 0 1
SELECT * FROM instants, checked;
: a timestamp with time zone | b timestamp with time zone | d timestamp without time zone | r date | z timestamp with time zone
| 2024-01-02 01:00:00+00 | 2024-01-01 20:00:00+00 | 2024-01-15 00:00:00 | 2024-01-15 | 2024-01-02 00:00:00+00
