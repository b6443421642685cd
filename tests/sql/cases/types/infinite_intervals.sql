-- Infinite intervals, and the forms of input that are no intervals.
CREATE VIEW spans (i) AS VALUES (interval 'infinity'), (' -Infinity'), ('1 day'), ('-1 mon'), ('0');
= CREATE VIEW
SELECT i, -i, isfinite(i), i > '100000 years', i + '1 day', i / -2, justify_interval(i), justify_days(i), justify_hours(i) FROM spans ORDER BY i;
: i interval | ?column? interval | isfinite boolean | ?column? boolean | ?column? interval | ?column? interval | justify_interval interval | justify_days interval | justify_hours interval
| -infinity | infinity | f | f | -infinity | infinity | -infinity | -infinity | -infinity
| -1 mons | 1 mon | t | f | -1 mons +1 day | 15 days | -1 mons | -1 mons | -1 mons
| 00:00:00 | 00:00:00 | t | f | 1 day | 00:00:00 | 00:00:00 | 00:00:00 | 00:00:00
| 1 day | -1 days | t | f | 2 days | -12:00:00 | 1 day | 1 day | 1 day
| infinity | -infinity | f | t | infinity | -infinity | infinity | infinity | infinity
SELECT i::interval(1), i::interval year, date_trunc('hour', i), to_char(i, 'DD'), to_jsonb(i), interval_send(i) FROM spans;
: i interval | i interval | date_trunc interval | to_char text | to_jsonb jsonb | interval_send bytea
| infinity | infinity | infinity | NULL | "\"infinity\"" | \x7fffffffffffffff7fffffff7fffffff
| -infinity | -infinity | -infinity | NULL | "\"-infinity\"" | \x80000000000000008000000080000000
| 1 day | 00:00:00 | 1 day | 01 | "\"1 day\"" | \x00000000000000000000000100000000
| -1 mons | 00:00:00 | -1 mons | 00 | "\"-1 mons\"" | \x000000000000000000000000ffffffff
| 00:00:00 | 00:00:00 | 00:00:00 | 00 | "\"00:00:00\"" | \x00000000000000000000000000000000
SELECT timestamp '2024-01-01' + i, timestamptz '2024-01-01' - i, date '2024-01-01' + i FROM spans;
: ?column? timestamp without time zone | ?column? timestamp with time zone | ?column? timestamp without time zone
| infinity | -infinity | infinity
| -infinity | infinity | -infinity
| 2024-01-02 00:00:00 | 2023-12-31 00:00:00+00 | 2024-01-02 00:00:00
| 2023-12-01 00:00:00 | 2024-02-01 00:00:00+00 | 2023-12-01 00:00:00
| 2024-01-01 00:00:00 | 2024-01-01 00:00:00+00 | 2024-01-01 00:00:00
SELECT f, extract(epoch FROM i), date_part(f, i) FROM spans,
  unnest('{microsecond,second,minute,hour,day,week,month,quarter,year,century,epoch}'::text[]) f WHERE NOT isfinite(i);
: f text | extract numeric | date_part double precision
| microsecond | Infinity | NULL
| microsecond | -Infinity | NULL
| second | Infinity | NULL
| second | -Infinity | NULL
| minute | Infinity | NULL
| minute | -Infinity | NULL
| hour | Infinity | Infinity
| hour | -Infinity | -Infinity
| day | Infinity | Infinity
| day | -Infinity | -Infinity
| week | Infinity | NULL
| week | -Infinity | NULL
| month | Infinity | NULL
| month | -Infinity | NULL
| quarter | Infinity | NULL
| quarter | -Infinity | NULL
| year | Infinity | Infinity
| year | -Infinity | -Infinity
| century | Infinity | Infinity
| century | -Infinity | -Infinity
| epoch | Infinity | Infinity
| epoch | -Infinity | -Infinity
SELECT interval '1 day' * 'infinity', interval '-1 day' * 'infinity', interval '1 day' / 'infinity', interval '+infinity' * -1;
: ?column? interval | ?column? interval | ?column? interval | ?column? interval
| infinity | -infinity | 00:00:00 | -infinity
SELECT timestamp 'infinity' - '2024-01-01', timestamp '-infinity' - 'infinity', age(timestamp '2024-01-01', 'infinity');
: ?column? interval | ?column? interval | age interval
| infinity | -infinity | -infinity
SELECT timestamp 'infinity' + interval 'infinity', interval 'infinity' - '-infinity', interval 'infinity' + 'infinity';
: ?column? timestamp without time zone | ?column? interval | ?column? interval
| infinity | infinity | infinity
SELECT sum(i), avg(i), min(i), max(i) FROM spans WHERE i >= '0';
: sum interval | avg interval | min interval | max interval
| infinity | infinity | 00:00:00 | infinity
SELECT i, sum(i) OVER (ORDER BY i ROWS 1 PRECEDING), count(*) OVER (ORDER BY i RANGE 'infinity' PRECEDING) FROM spans;
: i interval | sum interval | count bigint
| -infinity | -infinity | 1
| -1 mons | -infinity | 2
| 00:00:00 | -1 mons | 3
| 1 day | 1 day | 4
| infinity | infinity | 5
SELECT sum(i) FROM spans;
! 22008
SELECT interval 'infinity' - 'infinity';
! 22008
SELECT interval 'infinity' * 0;
! 22008
SELECT interval '0' * 'infinity';
! 22008
SELECT interval 'infinity' / 'infinity';
! 22008
SELECT interval '1 day' * 'nan';
! 22008
SELECT timestamp 'infinity' - 'infinity';
! 22008
SELECT age(timestamp 'infinity', 'infinity');
! 22008
SELECT timestamp 'infinity' + interval '-infinity';
! 22008
SELECT time '10:00' + interval 'infinity';
! 22008
SELECT timetz '10:00+00' - interval 'infinity';
! 22008
SELECT interval 'infinity'::time;
! 22008
SELECT date_bin('infinity', timestamp '2024-01-01', '2020-01-01');
! 22008
SELECT date_trunc('week', interval 'infinity');
! 0A000
SELECT generate_series(timestamp '2024-01-01', '2025-01-01', 'infinity');
! 22023
SELECT timestamp '2024-01-01' AT TIME ZONE interval 'infinity';
! 22023
SELECT interval '178956970 years 7 mons 2147483647 days 9223372036854775806 us' + '1 us';
! 22008
SET IntervalStyle = iso_8601;
= SET
SELECT i FROM spans;
: i interval
| infinity
| -infinity
| P1D
| P-1M
| PT0S
RESET IntervalStyle;
= RESET
SELECT interval 'infinity ago';
! 22007
SELECT interval '1 day infinity';
! 22007
SELECT interval '1 day ago 2 hours';
! 22007
SELECT interval '1 day ago ago';
! 22007
SELECT interval '1 year months';
! 22007
SELECT interval 'hour 5 months';
! 22007
SELECT interval '1 day 2 hours ago', interval '@ 1 day 01:00 ago';
: interval interval | interval interval
| -1 days -02:00:00 | -1 days -01:00:00
CREATE TABLE terms (i interval PRIMARY KEY CHECK (i < 'infinity'), more interval[]);
= CREATE TABLE
INSERT INTO terms VALUES ('1 day');
= INSERT 0 1
SELECT i FROM terms WHERE i BETWEEN '-infinity' AND 'infinity';
: i interval
| 1 day
SELECT i FROM terms WHERE i = 'infinity';
: i interval
INSERT INTO terms VALUES ('-infinity');
= INSERT 0 1
INSERT INTO terms VALUES ('2 days', '{infinity}');
= INSERT 0 1
INSERT INTO terms VALUES ('-infinity');
! 23505
INSERT INTO terms VALUES ('infinity');
! 23514
SELECT i, more, i::text AS shown, isfinite(i) FROM terms ORDER BY i;
: i interval | more interval[] | shown text | isfinite boolean
| -infinity | NULL | -infinity | f
| 1 day | NULL | 1 day | t
| 2 days | {infinity} | 2 days | t
SELECT i FROM terms WHERE i = '-infinity' OR more @> '{infinity}' ORDER BY i;
: i interval
| -infinity
| 2 days
SELECT count(*) FROM terms WHERE i::text = '-infinity';
: count bigint
| 1
ALTER TABLE terms ADD lasts interval day DEFAULT 'infinity';
= ALTER TABLE
ALTER TABLE terms ALTER more TYPE text;
= ALTER TABLE
SELECT * FROM terms ORDER BY i DESC;
: i interval | more text | lasts interval
| 2 days | {infinity} | infinity
| 1 day | NULL | infinity
| -infinity | NULL | infinity
SELECT column_default::text FROM information_schema.columns WHERE column_name = 'lasts';
: column_default text
| 'infinity'::interval day
~ : column_default text
~ | 'infinity'::interval
