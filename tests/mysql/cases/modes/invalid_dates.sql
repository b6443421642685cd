-- Adding an interval to a day beyond the end of its month.
SET sql_mode = 'ALLOW_INVALID_DATES';
= 0
CREATE TABLE days (d date, t datetime);
= 0
INSERT INTO days VALUES ('2020-02-31', '2021-04-31 10:00'), ('2020-02-00', '0000-00-00');
= 2
SELECT d + INTERVAL 1 DAY a, d + INTERVAL 1 MONTH b, d - INTERVAL 1 QUARTER c, t - INTERVAL 11 HOUR d, ADDDATE(t, 1) e FROM days;
: a date | b date | c date | d datetime | e datetime
| 2020-03-03 | 2020-03-31 | 2019-11-30 | 2021-04-30 23:00:00 | 2021-05-02 10:00:00
| NULL | NULL | NULL | NULL | NULL
SELECT '2020-02-31' + INTERVAL 1 DAY a, '2020-02-30 10:00' + INTERVAL 1 MONTH b;
: a text | b text
| 2020-03-03 | 2020-03-30 10:00:00
