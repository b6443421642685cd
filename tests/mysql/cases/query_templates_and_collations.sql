-- Weeks, skipped characters and names in STR_TO_DATE.
SELECT str_to_date('2024 10 Monday', '%X %V %W') a, str_to_date('2024 10 1', '%Y %U %w') b, str_to_date('2021 0 Fri', '%Y %u %a') c;
: a date | b date | c date
| 2024-03-11 | 2024-03-11 | 2021-01-01
SELECT str_to_date('2020 53 0', '%x %v %w') a, str_to_date('2020 5 0', '%Y %v %w') b, str_to_date('2020 5 0', '%X %U %w') c;
: a date | b date | c date
| 2021-01-03 | NULL | NULL
SELECT str_to_date('ab2024..03-05 7', '%@%Y%.%m-%d %#') a, str_to_date('10 PM', '%H %p') b, str_to_date('2024 0', '%Y %j') c;
: a date | b time | c date
| 2024-03-05 | NULL | NULL
SELECT str_to_date('5 Sept 2024', '%d %M %Y') a, str_to_date('5 March 2024', '%d %b %Y') b, str_to_date('5 Ju 2024', '%d %M %Y') c;
: a date | b date | c date
| 2024-09-05 | NULL | NULL
-- FORMAT rounds a float to the even digit.
SELECT format(2.5e0, 0) a, format(2.5, 0) b, format('0.125', 2) c, format(1.005e0, 2) d, format(25e0, -1) e, format(1e0, NULL) f;
: a text | b text | c text | d text | e text | f text
| 2 | 3 | 0.12 | 1.00 | 25 | NULL
-- All values of a CASE decide its collation, but only one argument of FIELD or LOCATE does.
CREATE TABLE t (b varchar(5) COLLATE utf8mb4_bin);
= 0
INSERT INTO t VALUES ('b');
= 1
SELECT CASE 'B' WHEN 'b' THEN 1 WHEN b THEN 2 END x, CASE 'B' WHEN 'b' THEN 1 WHEN binary 'c' THEN 2 END y FROM t;
: x integer | y integer
| NULL | NULL
SELECT field('B', b) u, field(b, 'B') v, locate(b, 'AB') w, locate('B', b) x, instr('AB', binary 'b') y, locate(b, 'AB', 2) z FROM t;
: u integer | v integer | w integer | x integer | y integer | z integer
| 1 | 0 | 2 | 0 | 2 | 2
