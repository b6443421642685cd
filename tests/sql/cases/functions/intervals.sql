SELECT t, t::interval FROM (VALUES ('0'), ('1.5'), ('1 2:03'), ('1:2.5'), ('-1-2 +3 -4:05:06'), ('100:00:00'), ('1.5 years'), ('1.55 months'), ('1.5 weeks'),
  ('@ 1 day 2 hours ago'), ('1d2h3m4s'), ('1 decade, 2 ms'), ('-1 mon 1 day'), ('-1 day 1 sec'), ('P1Y2M3DT4H5M6.5S'), ('P2W'), ('P0001-02-03T04:05:06')) v (t) ORDER BY v.t;
: t text | t interval
| -1 day 1 sec | -1 days +00:00:01
| -1 mon 1 day | -1 mons +1 day
| -1-2 +3 -4:05:06 | -1 years -2 mons +3 days -04:05:06
| 0 | 00:00:00
| 1 2:03 | 1 day 02:03:00
| 1 decade, 2 ms | 10 years 00:00:00.002
| 1.5 | 00:00:01.5
| 1.5 weeks | 10 days 12:00:00
| 1.5 years | 1 year 6 mons
| 1.55 months | 1 mon 16 days 12:00:00
| 100:00:00 | 100:00:00
| 1:2.5 | 00:01:02.5
| 1d2h3m4s | 1 day 02:03:04
| @ 1 day 2 hours ago | -1 days -02:00:00
| P0001-02-03T04:05:06 | 1 year 2 mons 3 days 04:05:06
| P1Y2M3DT4H5M6.5S | 1 year 2 mons 3 days 04:05:06.5
| P2W | 14 days
SELECT interval '';
! 22007
SELECT interval '1 day 1 day';
! 22007
SELECT interval '1 fortnight';
! 22007
SELECT interval '1:60';
! 22015
SELECT interval '2147483648 days';
! 22015
SELECT interval '178956971 years';
! 22008

SELECT interval '1 mon 1 day' + interval '-2 days 1 hour', interval '1 day' - interval '1 sec', -interval '1 mon -1 day';
: ?column? interval | ?column? interval | ?column? interval
| 1 mon -1 days +01:00:00 | 1 day -00:00:01 | -1 mons +1 day
SELECT interval '1 mon 1 day 1 hour' * 1.5, 2 * interval '13 hours', interval '1 mon' / 7, interval '1 day' / 3, interval '1 sec' * -0.0000015;
: ?column? interval | ?column? interval | ?column? interval | ?column? interval | ?column? interval
| 1 mon 16 days 13:30:00 | 26:00:00 | 4 days 06:51:25.6896 | 08:00:00 | -00:00:00.000002
SELECT interval '1 day' / 0;
! 22012
SELECT interval '2147483647 days' + interval '1 day';
! 22008
SELECT interval '1 day' * 1e300;
! 22008
SELECT interval '1 day' = interval '24 hours', interval '1 mon' = interval '30 days', interval '1 year' > interval '364 days';
: ?column? boolean | ?column? boolean | ?column? boolean
| t | t | f
SELECT count(DISTINCT i) FROM (VALUES (interval '1 mon'), ('30 days'), ('720 hours'), ('31 days')) v (i);
: count bigint
| 2

SELECT i, justify_hours(i), justify_days(i), justify_interval(i)
  FROM (VALUES (interval '45 days 100 hours'), ('1 mon -1 hour'), ('-35 days 1 sec'), ('1 mon -40 days')) v (i) ORDER BY i;
: i interval | justify_hours interval | justify_days interval | justify_interval interval
| -35 days +00:00:01 | -34 days -23:59:59 | -1 mons -5 days +00:00:01 | -1 mons -4 days -23:59:59
| 1 mon -40 days | 1 mon -40 days | -10 days | -10 days
| 1 mon -01:00:00 | 1 mon -01:00:00 | 1 mon -01:00:00 | 29 days 23:00:00
| 45 days 100:00:00 | 49 days 04:00:00 | 1 mon 15 days 100:00:00 | 1 mon 19 days 04:00:00
-- Indexes store the quarter, so it stays that of PostgreSQL 15.
SELECT f, date_part(f, interval '123 years 11 mons 3 days 28:05:06.789'), date_part(f, interval '-14 mons -1.5 sec')
  FROM unnest('{milliseconds,second,minute,hour,day,month,quarter,year,decade,century,epoch}'::text[]) f ORDER BY f;
: f text | date_part double precision | date_part double precision
| century | 1 | 0
| day | 3 | 0
| decade | 12 | 0
| epoch | 3910457106.789 | -36741601.5
| hour | 28 | 0
| milliseconds | 6789 | -1500
| minute | 5 | 0
| month | 11 | -2
| quarter | 4 | -1
| second | 6.789 | -1.5
| year | 123 | -1
SELECT extract(epoch FROM interval '1 day 1.5 sec'), date_trunc('hour', interval '1 day 02:47'), date_trunc('year', interval '27 mons 3 days');
: extract numeric | date_trunc interval | date_trunc interval
| 86401.500000 | 1 day 02:00:00 | 2 years
SELECT extract(dow FROM interval '1 day');
! 0A000
SELECT date_trunc('week', interval '9 days');
! 0A000
SELECT make_interval(), make_interval(1, 2, 3, 4, 5, 6, 7.5), '1.2345 sec'::interval(2), interval '25:30'::time, time '01:30'::interval;
: make_interval interval | make_interval interval | interval interval | time time without time zone | interval interval
| 00:00:00 | 1 year 2 mons 25 days 05:06:07.5 | 00:00:01.23 | 01:30:00 | 01:30:00

-- A precision before a literal rounds it.
SELECT INTERVAL(0) '2.5 s', -INTERVAL (2) '1 day 0.126 s' AS negated, INTERVAL(1) '0.26' * 2 AS doubled;
: interval interval | negated interval | doubled interval
| 00:00:03 | -1 days -00:00:00.13 | 00:00:00.6
CREATE VIEW rounded AS SELECT INTERVAL(0) '2.6 s' AS span;
= CREATE VIEW
SELECT * FROM rounded;
: span interval
| 00:00:03
SELECT INTERVAL 'P1Y.M';
! 22007
