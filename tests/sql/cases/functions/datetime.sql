-- Input.
SELECT t, t::date FROM (VALUES ('2024-1-2'), ('20240102'), ('1/2/24'), ('1/2/70'), ('January 2, 2024'), ('02-Jan-2024'), ('2024.060'),
  ('J2451187'), ('0044-03-15 BC'), ('12345-01-01'), ('epoch'), ('-infinity')) v (t) ORDER BY v.t;
: t text | t date
| -infinity | -infinity
| 0044-03-15 BC | 0044-03-15 BC
| 02-Jan-2024 | 2024-01-02
| 1/2/24 | 2024-01-02
| 1/2/70 | 1970-01-02
| 12345-01-01 | 12345-01-01
| 2024-1-2 | 2024-01-02
| 2024.060 | 2024-02-29
| 20240102 | 2024-01-02
| J2451187 | 1999-01-08
| January 2, 2024 | 2024-01-02
| epoch | 1970-01-01
SELECT t, t::timestamp, t::timestamptz FROM (VALUES ('2024-01-02T03:04:05.1234567Z'), ('2024-01-02 03:04+05:30'), ('20240102T030405-08'),
  ('Tue Jan 02 03:04:05 2024 PST'), ('2024-07-02 03:04 pm Europe/Berlin'), ('2024-01-02 24:00'), ('2024-01-02 23:59:60')) v (t) ORDER BY v.t;
: t text | t timestamp without time zone | t timestamp with time zone
| 2024-01-02 03:04+05:30 | 2024-01-02 03:04:00 | 2024-01-01 21:34:00+00
| 2024-01-02 23:59:60 | 2024-01-03 00:00:00 | 2024-01-03 00:00:00+00
| 2024-01-02 24:00 | 2024-01-03 00:00:00 | 2024-01-03 00:00:00+00
| 2024-01-02T03:04:05.1234567Z | 2024-01-02 03:04:05.123457 | 2024-01-02 03:04:05.123457+00
| 2024-07-02 03:04 pm Europe/Berlin | 2024-07-02 15:04:00 | 2024-07-02 13:04:00+00
| 20240102T030405-08 | 2024-01-02 03:04:05 | 2024-01-02 11:04:05+00
| Tue Jan 02 03:04:05 2024 PST | 2024-01-02 03:04:05 | 2024-01-02 11:04:05+00
SELECT time '4:05', time '12:30 am', time '040506.5', time '24:00', time '04:05:06+02', time 'allballs';
: time time without time zone | time time without time zone | time time without time zone | time time without time zone | time time without time zone | time time without time zone
| 04:05:00 | 00:30:00 | 04:05:06.5 | 24:00:00 | 04:05:06 | 00:00:00
SELECT date '2023-02-29';
! 22008
SELECT date '13/1/2024';
! 22008
SELECT date '0000-01-01';
! 22008
SELECT date '2024-01';
! 22007
SELECT date '5874898-01-01';
! 22008
SELECT time '24:00:01';
! 22008
SELECT timestamp 'soon';
! 22007
SELECT timestamptz '2024-01-02 03:04+16';
! 22009
SELECT timestamptz '2024-01-02 03:04 Mars/Base';
! 22023

-- Arithmetic.
SELECT date '2024-02-28' + 2, date '2024-03-01' - 1, date '2024-03-01' - date '2023-03-01', date '2024-01-02' + time '03:04', date 'infinity' + 1;
: ?column? date | ?column? date | ?column? integer | ?column? timestamp without time zone | ?column? date
| 2024-03-01 | 2024-02-29 | 366 | 2024-01-02 03:04:00 | infinity
SELECT date '2024-01-31' + interval '1 month', timestamp '2024-02-29 12:00' - interval '1 year 1 hour', timestamp '2024-03-01' - timestamp '2024-01-01 00:00:01';
: ?column? timestamp without time zone | ?column? timestamp without time zone | ?column? interval
| 2024-02-29 00:00:00 | 2023-02-28 11:00:00 | 59 days 23:59:59
SELECT time '23:00' + interval '2 hours', time '01:00' - interval '1 day 2 hours', time '01:00' - time '02:30';
: ?column? time without time zone | ?column? time without time zone | ?column? interval
| 01:00:00 | 23:00:00 | -01:30:00
SELECT age(timestamp '2024-03-01', '2023-01-31 12:00'), age(timestamp '2023-01-31 12:00', '2024-03-01'), isfinite(date 'infinity');
: age interval | age interval | isfinite boolean
| 1 year 1 mon 12:00:00 | -1 years -1 mons -12:00:00 | f
SELECT date '2024-01-02' + '1';
! 42725
SELECT date '2024-01-02' + 2147483647;
! 22008
SELECT timestamp 'infinity' - timestamp '2024-01-02';
: ?column? interval
| infinity
SELECT timestamp '2024-01-02' + interval '300000 years';
! 22008
SELECT (date '2024-01-01', date '2024-02-01') OVERLAPS (date '2024-01-31', interval '1 day'), (time '1:00', time '2:00') OVERLAPS (time '2:00', time '3:00');
: overlaps boolean | overlaps boolean
| t | f

-- Fields.
SELECT f, date_part(f, timestamp '2021-01-03 13:04:05.678'), date_part(f, timestamp '0101-12-31 BC'), date_part(f, timestamp 'infinity')
  FROM unnest('{microseconds,milliseconds,second,minute,hour,day,week,month,quarter,year,decade,century,millennium,epoch,dow,isodow,doy,isoyear,julian}'::text[]) f ORDER BY f;
: f text | date_part double precision | date_part double precision | date_part double precision
| century | 21 | -2 | Infinity
| day | 3 | 31 | NULL
| decade | 202 | -10 | Infinity
| dow | 0 | 1 | NULL
| doy | 3 | 365 | NULL
| epoch | 1609679045.678 | -65291443200 | Infinity
| hour | 13 | 0 | NULL
| isodow | 7 | 1 | NULL
| isoyear | 2020 | -100 | Infinity
| julian | 2459218.544510162 | 1684900 | Infinity
| microseconds | 5678000 | 0 | NULL
| millennium | 3 | -1 | Infinity
| milliseconds | 5678 | 0 | NULL
| minute | 4 | 0 | NULL
| month | 1 | 12 | NULL
| quarter | 1 | 4 | NULL
| second | 5.678 | 0 | NULL
| week | 53 | 1 | NULL
| year | 2021 | -101 | Infinity
SELECT extract(year FROM date '2024-01-02'), extract(epoch FROM date '2024-01-02'), extract(epoch FROM timestamp '2024-01-02'), extract(second FROM time '01:02:03.5');
: extract numeric | extract numeric | extract numeric | extract numeric
| 2024 | 1704153600 | 1704153600.000000 | 3.500000
SELECT extract(hour FROM date '2024-01-02');
! 0A000
SELECT extract(timezone FROM timestamp '2024-01-02');
! 0A000
SELECT date_part('fortnight', timestamp '2024-01-02');
! 22023
SELECT f, date_trunc(f, timestamp '2024-08-15 13:04:05.678912'), date_trunc(f, timestamp '0044-03-15 12:30 BC')
  FROM unnest('{milliseconds,second,minute,hour,day,week,month,quarter,year,decade,century,millennium}'::text[]) f ORDER BY f;
: f text | date_trunc timestamp without time zone | date_trunc timestamp without time zone
| century | 2001-01-01 00:00:00 | 0100-01-01 00:00:00 BC
| day | 2024-08-15 00:00:00 | 0044-03-15 00:00:00 BC
| decade | 2020-01-01 00:00:00 | 0051-01-01 00:00:00 BC
| hour | 2024-08-15 13:00:00 | 0044-03-15 12:00:00 BC
| millennium | 2001-01-01 00:00:00 | 1000-01-01 00:00:00 BC
| milliseconds | 2024-08-15 13:04:05.678 | 0044-03-15 12:30:00 BC
| minute | 2024-08-15 13:04:00 | 0044-03-15 12:30:00 BC
| month | 2024-08-01 00:00:00 | 0044-03-01 00:00:00 BC
| quarter | 2024-07-01 00:00:00 | 0044-01-01 00:00:00 BC
| second | 2024-08-15 13:04:05 | 0044-03-15 12:30:00 BC
| week | 2024-08-12 00:00:00 | 0044-03-11 00:00:00 BC
| year | 2024-01-01 00:00:00 | 0044-01-01 00:00:00 BC
SELECT date_trunc('month', date '2024-08-15'), date_bin('15 min', timestamp '2024-01-02 03:44', '2001-01-01'), date_bin('1 day', timestamp '1999-01-02 03:44', '2001-01-01 12:00');
: date_trunc timestamp with time zone | date_bin timestamp without time zone | date_bin timestamp without time zone
| 2024-08-01 00:00:00+00 | 2024-01-02 03:30:00 | 1999-01-01 12:00:00
SELECT date_bin('1 month', timestamp '2024-01-02', '2001-01-01');
! 0A000

SELECT make_date(2024, 2, 29), make_date(-44, 3, 15), make_time(1, 2, 3.5), make_timestamp(2024, 1, 2, 3, 4, 5), make_timestamptz(2024, 1, 2, 3, 4, 5, '+02');
: make_date date | make_date date | make_time time without time zone | make_timestamp timestamp without time zone | make_timestamptz timestamp with time zone
| 2024-02-29 | 0044-03-15 BC | 01:02:03.5 | 2024-01-02 03:04:05 | 2024-01-02 01:04:05+00
SELECT to_timestamp(0), to_timestamp(1700000000.25), to_timestamp('-inf'::float8);
: to_timestamp timestamp with time zone | to_timestamp timestamp with time zone | to_timestamp timestamp with time zone
| 1970-01-01 00:00:00+00 | 2023-11-14 22:13:20.25+00 | -infinity
SELECT make_date(2023, 2, 29);
! 22008
SELECT make_time(1, 60, 0);
! 22008
SELECT * FROM generate_series(timestamp '2024-01-31', '2024-04-01', '1 month');
: generate_series timestamp without time zone
| 2024-01-31 00:00:00
| 2024-02-29 00:00:00
| 2024-03-29 00:00:00
SELECT now() = transaction_timestamp(), current_date = now()::date, localtimestamp = now()::timestamp, clock_timestamp() >= now(), date 'tomorrow' - date 'today';
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? integer
| t | t | t | t | 1

-- Zones. An offset in a zone's name counts westwards.
SELECT z, timestamptz '2024-07-01 12:00Z' AT TIME ZONE z, timestamp '2024-07-01 12:00' AT TIME ZONE z
  FROM unnest('{UTC,asia/kolkata,America/New_York,EST,UTC+3,+05:30}'::text[]) z ORDER BY z;
: z text | timezone timestamp without time zone | timezone timestamp with time zone
| +05:30 | 2024-07-01 06:30:00 | 2024-07-01 17:30:00+00
| America/New_York | 2024-07-01 08:00:00 | 2024-07-01 16:00:00+00
| EST | 2024-07-01 07:00:00 | 2024-07-01 17:00:00+00
| UTC | 2024-07-01 12:00:00 | 2024-07-01 12:00:00+00
| UTC+3 | 2024-07-01 09:00:00 | 2024-07-01 15:00:00+00
| asia/kolkata | 2024-07-01 17:30:00 | 2024-07-01 06:30:00+00
SELECT timezone(interval '-8 hours', timestamptz '2024-07-01 12:00Z'), date_trunc('day', timestamptz '2024-07-01 20:00Z', 'Asia/Tokyo');
: timezone timestamp without time zone | date_trunc timestamp with time zone
| 2024-07-01 04:00:00 | 2024-07-01 15:00:00+00
SELECT timestamp '2024-01-02' AT TIME ZONE 'Mars/Base';
! 22023
SET TIME ZONE 'America/New_York';
= SET
SELECT timestamptz '2024-03-10 02:30', timestamptz '2024-11-03 01:30', timestamptz '1850-01-01 12:00Z', timestamptz '12000-07-01 12:00Z';
: timestamptz timestamp with time zone | timestamptz timestamp with time zone | timestamptz timestamp with time zone | timestamptz timestamp with time zone
| 2024-03-10 03:30:00-04 | 2024-11-03 01:30:00-05 | 1850-01-01 07:03:58-04:56:02 | 12000-07-01 08:00:00-04
SELECT t + interval '1 day', t + interval '24 hours', t::date, t::time, extract(timezone_hour FROM t) FROM (VALUES (timestamptz '2024-03-10 03:00Z')) v (t);
: ?column? timestamp with time zone | ?column? timestamp with time zone | t date | t time without time zone | extract numeric
| 2024-03-10 22:00:00-04 | 2024-03-10 23:00:00-04 | 2024-03-09 | 22:00:00 | -5
SELECT date_trunc('hour', timestamptz '2024-11-03 05:30Z'), date_trunc('day', timestamptz '2024-11-03 12:00Z'), date '2024-07-01'::timestamptz;
: date_trunc timestamp with time zone | date_trunc timestamp with time zone | timestamptz timestamp with time zone
| 2024-11-03 01:00:00-04 | 2024-11-03 00:00:00-04 | 2024-07-01 00:00:00-04
SET TIME ZONE 5.5;
= SET
SELECT timestamptz '2024-01-02 00:00Z', current_setting('TimeZone');
: timestamptz timestamp with time zone | current_setting text
| 2024-01-02 05:30:00+05:30 | <+05:30>-05:30
SET TIME ZONE 'Mars/Base';
! 22023

-- An abbreviation has the offset that it had at the time.
SELECT (day || ' 12:00 MSK')::timestamptz, (day || ' 12:00 SGT')::timestamptz, day::timestamp AT TIME ZONE 'msk',
  day::timestamptz AT TIME ZONE 'MSK' FROM unnest('{1900-01-01,1975-07-01,1990-07-01,2013-01-01,2020-01-01}'::text[]) AS day;
: timestamptz timestamp with time zone | timestamptz timestamp with time zone | timezone timestamp with time zone | timezone timestamp without time zone
| 1900-01-01 14:30:00+05:30 | 1900-01-01 10:34:35+05:30 | 1900-01-01 02:30:00+05:30 | 1899-12-31 21:30:00
| 1975-07-01 14:30:00+05:30 | 1975-07-01 10:00:00+05:30 | 1975-07-01 02:30:00+05:30 | 1975-06-30 21:30:00
| 1990-07-01 14:30:00+05:30 | 1990-07-01 09:30:00+05:30 | 1990-07-01 02:30:00+05:30 | 1990-06-30 21:30:00
| 2013-01-01 13:30:00+05:30 | 2013-01-01 09:30:00+05:30 | 2013-01-01 01:30:00+05:30 | 2012-12-31 22:30:00
| 2020-01-01 14:30:00+05:30 | 2020-01-01 09:30:00+05:30 | 2020-01-01 02:30:00+05:30 | 2019-12-31 21:30:00
SELECT TIMESTAMPTZ '2014-10-26 00:59 MSK', TIMESTAMPTZ '2014-10-26 01:00 MSK', TIMESTAMPTZ '2011-03-27 03:00 MSK', TIMESTAMPTZ '2010-07-01 MSD';
: timestamptz timestamp with time zone | timestamptz timestamp with time zone | timestamptz timestamp with time zone | timestamptz timestamp with time zone
| 2014-10-26 02:29:00+05:30 | 2014-10-26 03:30:00+05:30 | 2011-03-27 04:30:00+05:30 | 2010-07-01 01:30:00+05:30
