-- Dates, times and years that are compared with numbers, and dates with zeros in them.
create table visit (id int primary key, began datetime, exact datetime(6), day date, stamp timestamp null, clock time, vintage year, n bigint, s varchar(20), key (began), key (day), key (stamp), key (clock), key (vintage));
= 0
insert into visit values (1, '2023-07-14 08:30:00', '2023-07-31 23:59:59.999999', '2023-07-14', '2023-07-14 08:30:00', '08:30:00', 2012, 20230714, 'none'), (2, '1999-12-31 23:59:59', '9999-12-31 23:59:59', '1999-12-31', '1999-12-31 23:59:59', '00:01:40', 1985, 0, '1999-12-31'), (3, null, null, null, null, null, 0, null, null);
= 3
select id from visit where began > 0 order by id;
: id integer
| 1
| 2
select id from visit where day > 0 and stamp > 0 and clock > 0 order by id;
: id integer
| 1
| 2
select id from visit where began = 0 or day = 0 or stamp = 0 order by id;
: id integer
select id from visit where began < 99999999999999 and day < 99999999 and stamp < 99999999999999 order by id;
: id integer
| 1
| 2
select id from visit where day = 20230714;
: id integer
| 1
select id from visit where day = 230714;
: id integer
| 1
select id from visit where day = 20230799;
: id integer
select id from visit where day >= 20230700 order by id;
: id integer
| 1
select id from visit where clock > 99 and clock < 9000000 order by id;
: id integer
| 1
| 2
select id from visit where vintage = 12;
: id integer
| 1
select id from visit where vintage = '85';
: id integer
| 2
select id from visit where vintage = 0;
: id integer
| 3
select id, began > 1600000000, began <> 0, 0 < began, began < 20230715, began < 20230800, began < 20230800000000, began = 230714083000, began > -1, began < 1e20, began > true from visit order by id;
: id integer | began > 1600000000 integer | began <> 0 integer | 0 < began integer | began < 20230715 integer | began < 20230800 integer | began < 20230800000000 integer | began = 230714083000 integer | began > -1 integer | began < 1e20 integer | began > true integer
| 1 | 1 | 1 | 1 | 1 | 0 | 1 | 1 | 1 | 1 | 1
| 2 | 1 | 1 | 1 | 1 | 0 | 1 | 0 | 1 | 1 | 1
| 3 | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL | NULL
select id, day > 1600000000, day < 20230800, day > 20230230, day = 20230714083000, day = 20230714.5, day <=> 230714, day <=> 5 from visit order by id;
: id integer | day > 1600000000 integer | day < 20230800 integer | day > 20230230 integer | day = 20230714083000 integer | day = 20230714.5 integer | day <=> 230714 integer | day <=> 5 integer
| 1 | 0 | 1 | 1 | 1 | 1 | 1 | 0
| 2 | 0 | 1 | 0 | 0 | 0 | 0 | 0
| 3 | NULL | NULL | NULL | NULL | NULL | 0 | 0
select id, stamp < 20230715, stamp < 20500101, stamp <> 0, exact >= 20230800000000, exact <= 20230800000000 from visit order by id;
: id integer | stamp < 20230715 integer | stamp < 20500101 integer | stamp <> 0 integer | exact >= 20230800000000 integer | exact <= 20230800000000 integer
| 1 | 1 | 0 | 1 | 0 | 1
| 2 | 1 | 0 | 1 | 1 | 0
| 3 | NULL | NULL | NULL | NULL | NULL
select id, clock = 83000, clock > 199, clock <= 199, clock > -1, clock = 83000.4 from visit order by id;
: id integer | clock = 83000 integer | clock > 199 integer | clock <= 199 integer | clock > -1 integer | clock = 83000.4 integer
| 1 | 1 | 1 | 0 | 1 | 1
| 2 | 0 | 0 | 1 | 1 | 0
| 3 | NULL | NULL | NULL | NULL | NULL
select id, date(began) > 0, date(began) = 20230714, date(began) = 230714, timestamp(began) < 20230715, now() > 0, began > n, day = n, day > s from visit order by id;
: id integer | date(began) > 0 integer | date(began) = 20230714 integer | date(began) = 230714 integer | timestamp(began) < 20230715 integer | now() > 0 integer | began > n integer | day = n integer | day > s integer
| 1 | 1 | 1 | 0 | 0 | 1 | 1 | 1 | 1
| 2 | 1 | 0 | 0 | 0 | 1 | 1 | 0 | 0
| 3 | NULL | NULL | NULL | NULL | 1 | NULL | NULL | NULL
select max(began) > 0, max(day) = 230714, max(day) = 20230714, max(vintage) = 12 from visit;
: max(began) > 0 integer | max(day) = 230714 integer | max(day) = 20230714 integer | max(vintage) = 12 integer
| 1 | 0 | 1 | 0
select id, began between 0 and 20230715, day between 230701 and 230731, day in (0, 230714), began not in (0, 1) from visit order by id;
: id integer | began between 0 and 20230715 integer | day between 230701 and 230731 integer | day in (0, 230714) integer | began not in (0, 1) integer
| 1 | 1 | 1 | 1 | 1
| 2 | 1 | 0 | 0 | 1
| 3 | NULL | NULL | NULL | NULL
select id, vintage > 70, vintage < 69, vintage = '0', vintage = 11.6, vintage between 5 and 15, vintage + 0 = 12, vintage < 3000 from visit order by id;
: id integer | vintage > 70 integer | vintage < 69 integer | vintage = '0' integer | vintage = 11.6 integer | vintage between 5 and 15 integer | vintage + 0 = 12 integer | vintage < 3000 integer
| 1 | 1 | 1 | 0 | 1 | 1 | 0 | 1
| 2 | 1 | 1 | 0 | 0 | 0 | 0 | 1
| 3 | 0 | 1 | 0 | 0 | 0 | 0 | 1
create table checked (day date check (day > 19991231), began datetime check (date(began) > 20200101));
= 0
insert into checked values ('2001-01-01', '2021-01-01');
= 1
insert into checked values ('2001-01-01', '2019-01-01');
! 3819
select year('2021-00-00'), month('2021-06-00'), day('2021-06-00'), quarter('2021-06-00'), monthname('2021-06-00'), last_day('2020-02-00'), month(20210600);
: year('2021-00-00') year | month('2021-06-00') integer | day('2021-06-00') integer | quarter('2021-06-00') integer | monthname('2021-06-00') text | last_day('2020-02-00') date | month(20210600) integer
| 2021 | 6 | 0 | 2 | June | 2020-02-29 | 6
select monthname('2021-00-00'), last_day('2021-00-00'), dayname('2021-06-00'), date('2021-06-00'), year('0000-00-00'), year(0), month('2021-06-31'), year('2021-00-32');
: monthname('2021-00-00') text | last_day('2021-00-00') date | dayname('2021-06-00') text | date('2021-06-00') date | year('0000-00-00') year | year(0) year | month('2021-06-31') integer | year('2021-00-32') year
| NULL | NULL | NULL | NULL | NULL | 0 | NULL | NULL
select extract(year_month from '2021-06-00'), date_format('2021-00-00 01:02:03', '%Y/%m/%d %T'), date_format('2021-00-00', '%M'), hour('2021-06-00 07:00:00'), time('2021-06-00 07:00:00');
: extract(year_month from '2021-06-00') integer | date_format('2021-00-00 01:02:03', '%Y/%m/%d %T') text | date_format('2021-00-00', '%M') text | hour('2021-06-00 07:00:00') integer | time('2021-06-00 07:00:00') time
| 202106 | 2021/00/00 01:02:03 | NULL | 7 | 07:00:00
select extract(day from time '49:00:00') = day(curdate() + interval 2 day), extract(year from time '01:00:00') = year(curdate()), last_day(time '01:00:00') = last_day(curdate());
: extract(day from time '49:00:00') = day(curdate() + interval 2 day) integer | extract(year from time '01:00:00') = year(curdate()) integer | last_day(time '01:00:00') = last_day(curdate()) integer
| 1 | 1 | 1
select str_to_date(' ', 'q') is null, str_to_date('q', 'q') is null;
: str_to_date(' ', 'q') is null integer | str_to_date('q', 'q') is null integer
| 1 | 1
select cast('2021-06-07 rest' as date), cast('2021-06-07 08:09 rest' as datetime), cast('20210607rest' as date), cast('2021-06-07 08:09:10 rest' as datetime);
: cast('2021-06-07 rest' as date) date | cast('2021-06-07 08:09 rest' as datetime) datetime | cast('20210607rest' as date) date | cast('2021-06-07 08:09:10 rest' as datetime) datetime
| 2021-06-07 | NULL | NULL | 2021-06-07 08:09:10
select 7 & 20210607 + interval 3 day, '2021-06-07' + interval 1 hour + 0, ('2021-06-07' + interval 1 day) = 20210608, addtime('01:00:00', '1:00') * 1, cast('2021-06-07' + interval 1 day as signed);
: 7 & 20210607 + interval 3 day integer | '2021-06-07' + interval 1 hour + 0 double | ('2021-06-07' + interval 1 day) = 20210608 integer | addtime('01:00:00', '1:00') * 1 double | cast('2021-06-07' + interval 1 day as signed) integer
| 2 | 20210607010000 | 1 | 20000 | 2021
-- GREATEST and LEAST read numbers and texts as dates, and give text.
select greatest(day, 0) a, least(day, 0) b, greatest(began, 0) c, least(stamp, 0) d, greatest(day, n) e, least(day, n) f from visit order by id;
: a text | b text | c text | d text | e text | f text
| 2023-07-14 | 0 | 2023-07-14 08:30:00 | 0 | 2023-07-14 | 2023-07-14
| 1999-12-31 | 0 | 1999-12-31 23:59:59 | 0 | 1999-12-31 | 0
| NULL | NULL | NULL | NULL | NULL | NULL
select greatest(day, 5) a, least(day, 5) b, greatest(day, 20240101103000) c, least(began, 200101) d, greatest(began, 20240101103000.25) e, greatest(began, 1e0) f from visit order by id;
: a text | b text | c text | d text | e text | f text
| 2023-07-14 | 2023-07-14 | 2024-01-01 | 2020-01-01 00:00:00 | 2024-01-01 10:30:00.25 | 2023-07-14 08:30:00.000000
| 1999-12-31 | 1999-12-31 | 2024-01-01 | 1999-12-31 23:59:59 | 2024-01-01 10:30:00.25 | 1999-12-31 23:59:59.000000
| NULL | NULL | NULL | NULL | NULL | NULL
select greatest(day, s) a, least(day, s) b, greatest(day, '') c, greatest(day, 0, null) d, greatest(clock, 9) e, greatest(clock, '9:00') f from visit order by id;
: a text | b text | c text | d text | e text | f text
| 2023-07-14 | 2023-07-14 | 2023-07-14 | NULL | 9 | 9:00
| 1999-12-31 | 1999-12-31 | 1999-12-31 | NULL | 9 | 9:00
| NULL | NULL | NULL | NULL | NULL | NULL
select id from visit where greatest(day, 0) > 20230101 and greatest(day, 0) + 1 = 20230715 and least(day, 0) + 1 = 1;
: id integer
| 1
-- A subquery without a table stands for its number. Any other is compared with the date's digits.
select day = (select 230714) a, began < (select 20230715) b, vintage = (select 12) c, day in (select 230714) d, 1 in (select 1) e, day > (select 0) f from visit order by id;
: a integer | b integer | c integer | d integer | e integer | f integer
| 1 | 1 | 1 | 1 | 1 | 1
| 0 | 1 | 0 | 0 | 1 | 1
| NULL | NULL | 0 | NULL | 1 | NULL
select day = (select max(n) from visit) a, began < (select max(n) + 1 from visit) b, day > (select min(n) from visit) c, day in (select n from visit) d, clock < (select max(n) from visit) e, day = n f from visit order by id;
: a integer | b integer | c integer | d integer | e integer | f integer
| 1 | 0 | 1 | 1 | 1 | 1
| 0 | 0 | 1 | NULL | 1 | 0
| NULL | NULL | NULL | NULL | NULL | NULL
