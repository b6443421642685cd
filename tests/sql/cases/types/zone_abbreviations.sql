-- In input and as the name of a zone, the session's zone decides what an abbreviation means, if it has ever used it.

SET TIME ZONE 'Asia/Shanghai';
= SET
SELECT timestamptz '2024-03-01 12:00 CST', timestamptz '1988-07-01 12:00 cdt', timestamptz '2024-03-01 12:00 EST';
: timestamptz timestamp with time zone | timestamptz timestamp with time zone | timestamptz timestamp with time zone
| 2024-03-01 12:00:00+08 | 1988-07-01 12:00:00+09 | 2024-03-02 01:00:00+08
SELECT timetz '12:00 CST', make_timestamptz(2024, 3, 1, 12, 0, 0, 'CST'), to_timestamp('2024-03-01 12 CST', 'YYYY-MM-DD HH24 TZ');
: timetz time with time zone | make_timestamptz timestamp with time zone | to_timestamp timestamp with time zone
| 12:00:00+08 | 2024-03-01 12:00:00+08 | 2024-03-01 12:00:00+08
SELECT timestamptz '1800-01-01 00:00 LMT';
: timestamptz timestamp with time zone
| 1800-01-01 00:00:00+08:05:43
SELECT '1800-01-01 00:00 LMT'::text::timestamptz;
: timestamptz timestamp with time zone
| 1800-01-01 00:00:00+08:05:43
SET TIME ZONE 'Asia/Kolkata';
= SET
SELECT timestamptz '2024-03-01 12:00 IST', timestamptz '2024-03-01 12:00 CST';
: timestamptz timestamp with time zone | timestamptz timestamp with time zone
| 2024-03-01 12:00:00+05:30 | 2024-03-01 23:30:00+05:30
SET TIME ZONE 'Europe/Dublin';
= SET
SELECT timestamptz '2024-07-01 12:00 IST', timestamptz '1916-07-01 12:00 IST';
: timestamptz timestamp with time zone | timestamptz timestamp with time zone
| 2024-07-01 12:00:00+01 | 1916-07-01 12:00:00+00:34:39
SET TIME ZONE 'UTC';
= SET
SELECT timestamptz '2024-03-01 12:00 IST';
: timestamptz timestamp with time zone
| 2024-03-01 10:00:00+00
SELECT timestamptz '1800-01-01 00:00 LMT';
! 22007

-- Words that stand for a whole value.
SELECT date '2024-03-01 infinity';
! 22007
SELECT timestamp '-infinity 12:00';
! 22007
SELECT timestamptz 'infinity +02';
! 22007
SELECT timestamp 'epoch 12:00';
! 22007
SELECT date_trunc('fortnight', timestamp 'infinity');
! 22023
SELECT date_trunc('week', timestamptz '-infinity');
: date_trunc timestamp with time zone
| -infinity

-- A POSIX rule names its own abbreviations.
SET TIME ZONE 'UTC+3';
= SET
SELECT timestamptz '2024-03-01 12:00 UTC', timestamptz '2024-03-01 12:00 GMT';
: timestamptz timestamp with time zone | timestamptz timestamp with time zone
| 2024-03-01 12:00:00-03 | 2024-03-01 09:00:00-03
SET TIME ZONE 'AAA-1BBB';
= SET
SELECT timestamptz '2024-01-01 12:00 BBB', timestamptz '2024-07-01 12:00 AAA';
: timestamptz timestamp with time zone | timestamptz timestamp with time zone
| 2024-01-01 11:00:00+01 | 2024-07-01 13:00:00+02
SELECT '2024-01-01 12:00 BBB'::text::timestamptz;
: timestamptz timestamp with time zone
| 2024-01-01 11:00:00+01

-- Functions that take the name of a zone.
SET TIME ZONE 'UTC';
= SET
CREATE TABLE moments (at timestamptz, zone text);
= CREATE TABLE
INSERT INTO moments VALUES ('2024-03-01 12:00', 'CST'), ('2024-03-02 12:00', 'Asia/Tokyo');
= INSERT 0 2
CREATE INDEX ON moments ((at AT TIME ZONE 'CST'));
= CREATE INDEX
CREATE VIEW clocks AS SELECT at AT TIME ZONE 'CST' AS clock FROM moments;
= CREATE VIEW
CREATE FUNCTION clock(at timestamptz) RETURNS timestamp STABLE LANGUAGE plpgsql AS $$BEGIN RETURN at AT TIME ZONE 'CST'; END$$;
= CREATE FUNCTION
SELECT clock, clock('2024-03-01 12:00+00') FROM clocks ORDER BY 1;
: clock timestamp without time zone | clock timestamp without time zone
| 2024-03-01 06:00:00 | 2024-03-01 06:00:00
| 2024-03-02 06:00:00 | 2024-03-01 06:00:00
SET TIME ZONE 'Asia/Shanghai';
= SET
SELECT clock FROM clocks ORDER BY 1;
: clock timestamp without time zone
| 2024-03-01 20:00:00
| 2024-03-02 20:00:00
SELECT timestamp '2024-03-01 12:00' AT TIME ZONE 'CST' AS a, timezone('cst', timestamptz '2024-03-01 12:00+00') AS b, timestamp '2024-03-01 12:00' AT TIME ZONE 'EST' AS c, timestamp '2024-03-01 12:00' AT TIME ZONE 'LMT' AS d, timetz '12:00+00' AT TIME ZONE 'CST' AS e;
: a timestamp with time zone | b timestamp without time zone | c timestamp with time zone | d timestamp with time zone | e time with time zone
| 2024-03-01 12:00:00+08 | 2024-03-01 20:00:00 | 2024-03-02 01:00:00+08 | 2024-03-01 11:54:17+08 | 20:00:00+08
SELECT date_trunc('day', timestamptz '2024-03-01 12:00+00', 'CST'), date_add(timestamptz '2024-03-01 03:00+00', '1 month', 'CST'), date_subtract(timestamptz '2024-03-31 03:00+00', '1 month', 'CST');
: date_trunc timestamp with time zone | date_add timestamp with time zone | date_subtract timestamp with time zone
| 2024-03-01 00:00:00+08 | 2024-04-01 11:00:00+08 | 2024-02-29 11:00:00+08
SELECT generate_series(timestamptz '2024-03-01 03:00+00', '2024-04-15', '1 month', 'CST');
: generate_series timestamp with time zone
| 2024-03-01 11:00:00+08
| 2024-04-01 11:00:00+08
SELECT zone FROM moments WHERE at AT TIME ZONE 'CST' = '2024-03-01 20:00';
: zone text
SELECT zone FROM moments WHERE at AT TIME ZONE zone = '2024-03-01 20:00';
: zone text
| CST
SELECT at AT TIME ZONE 'CST' AS clock, count(*) FROM moments GROUP BY at AT TIME ZONE 'CST' ORDER BY 1;
: clock timestamp without time zone | count bigint
| 2024-03-01 20:00:00 | 1
| 2024-03-02 20:00:00 | 1
CREATE INDEX ON moments ((at AT TIME ZONE 'UTC'), (at AT TIME ZONE zone));
= CREATE INDEX
CREATE INDEX ON moments ((at AT TIME ZONE 'CST'));
= CREATE INDEX
CREATE TABLE stamped (clock timestamp DEFAULT (timestamptz '2024-03-01 12:00+00' AT TIME ZONE 'CST'));
= CREATE TABLE
INSERT INTO stamped DEFAULT VALUES RETURNING clock;
: clock timestamp without time zone
| 2024-03-01 20:00:00
= INSERT 0 1
SELECT pg_get_viewdef('clocks');
: pg_get_viewdef text
| " SELECT (at AT TIME ZONE 'CST'::text) AS clock\n   FROM moments;"
SET TIME ZONE 'America/Sao_Paulo';
= SET
SELECT timestamp '2024-03-01 12:00' AT TIME ZONE '-03' AS own, timestamp '2024-03-01 12:00' AT TIME ZONE '-04' AS posix;
: own timestamp with time zone | posix timestamp with time zone
| 2024-03-01 12:00:00-03 | 2024-03-01 05:00:00-03
RESET ALL;
= RESET
SELECT timestamp '2024-03-01 12:00' AT TIME ZONE 'CST' AS usual;
: usual timestamp with time zone
| 2024-03-01 18:00:00+00
