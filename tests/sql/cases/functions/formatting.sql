SELECT f, to_char(timestamp '2021-01-03 13:04:05.678912', f), to_char(timestamp '0044-03-15 00:00 BC', f)
  FROM (VALUES ('YYYY-MM-DD"T"HH24:MI:SS'), ('Y,YYY YYY YY Y CC BC b.c.'), ('HH12 HH AM p.m.'), ('MS US FF1 FF5 SSSS'), ('MONTH Month month MON Mon'),
  ('DAY Day dy'), ('FMDay, FMMonth FMDDth'), ('DDD D ID W WW Q J'), ('IYYY-IW IDDD'), ('RM rm FMRM'), ('yyyymmdd \"x\"'), ('')) v (f) ORDER BY f;
: f text | to_char text | to_char text
| "" | NULL | NULL
| DAY Day dy | SUNDAY    Sunday    sun | FRIDAY    Friday    fri
| DDD D ID W WW Q J | 003 1 7 1 01 1 2459218 | 074 6 5 3 11 1 1705428
| FMDay, FMMonth FMDDth | Sunday, January 3rd | Friday, March 15th
| HH12 HH AM p.m. | 01 01 PM p.m. | 12 12 AM a.m.
| IYYY-IW IDDD | 2020-53 371 | 0044-11 075
| MONTH Month month MON Mon | JANUARY   January   january   JAN Jan | MARCH     March     march     MAR Mar
| MS US FF1 FF5 SSSS | 678 678912 6 67891 47045 | 000 000000 0 00000 0
| RM rm FMRM | I    i    I | III  iii  III
| Y,YYY YYY YY Y CC BC b.c. | 2,021 021 21 1 21 AD a.d. | 0,044 044 44 4 -01 BC b.c.
| YYYY-MM-DD"T"HH24:MI:SS | 2021-01-03T13:04:05 | 0044-03-15T00:00:00
| yyyymmdd \"x\" | 20210103 "x" | 00440315 "x"
SELECT to_char(date '2024-01-02', 'DD.MM.YYYY TZ'), to_char(time '13:04', 'HH12:MI am'), to_char(interval '1 year 3 days 100:05', 'YYYY DD HH24:MI'), to_char(timestamp 'infinity', 'YYYY');
: to_char text | to_char text | to_char text | to_char text
| 02.01.2024 UTC | 01:04 pm | 0001 03 100:05 | NULL
SELECT to_char(interval '1 day', 'Day');
! 22007

SELECT f, to_char(0, f), to_char(-0.1, f), to_char(485.255, f), to_char(-1234.5::float8, f)
  FROM (VALUES ('999'), ('9999.99'), ('0999.90'), ('FM9999.99'), ('FM9990.00'), ('9,999,999'), ('FM9G999D0'), ('S9999'), ('9999.9S'), ('9999MI'),
  ('SG9999'), ('PL9999'), ('9999PR'), ('FM9999th'), ('"n="9 9 9 9'), ('.99')) v (f) ORDER BY f;
: f text | to_char text | to_char text | to_char text | to_char text
| "\"n=\"9 9 9 9" | n=       0 | n=       0 | n=   4 8 5 | n=-1 2 3 4
| .99 | " .##" | -.## | " .##" | -.##
| 0999.90 | " 0000.00" | -0000.10 | " 0485.26" | -1234.50
| 9,999,999 | "         0" | "         0" | "       485" | "    -1,234"
| 999 | "   0" | "   0" | " 485" | -###
| 9999.99 | "     .00" | "    -.10" | "  485.26" | -1234.50
| 9999.9S | "    .0+" | "    .1-" | " 485.3+" | 1234.5-
| 9999MI | "   0 " | "   0 " | " 485 " | 1234-
| 9999PR | "    0 " | "    0 " | "  485 " | <1234>
| FM9990.00 | 0.00 | -0.10 | 485.26 | -1234.50
| FM9999.99 | 0. | -.1 | 485.26 | -1234.5
| FM9999th | 0th | 0th | 485th | -1234
| FM9G999D0 | .0 | -.1 | 485.3 | -1,234.5
| PL9999 | +    0 | +    0 | +  485 | " -1234"
| S9999 | "   +0" | "   +0" | " +485" | -1234
| SG9999 | +   0 | +   0 | + 485 | -1234
SELECT to_char(0.1::float4, '0.999999999'), to_char('nan'::numeric, '9999'), to_char(9223372036854775807, 'FM9999999999999999999');
: to_char text | to_char text | to_char text
| " 0.10000" | "  NaN" | 9223372036854775807
SELECT to_char(1, '9.9.9');
! 42601
SELECT to_char(1, 'S9MI');
! 42601

SELECT t, f, to_timestamp(t, f) FROM (VALUES ('20240102', 'YYYYMMDD'), ('2024/1/2', 'YYYY-MM-DD'), ('2 january 95', 'DD Month YY'), ('2024', 'YYYY-MM-DD'),
  ('2024 366', 'YYYY DDD'), ('2024-10-3', 'IYYY-IW-ID'), ('44 BC', 'YYYY BC'), ('Monday 5th Feb 2024', 'Day DDth Mon YYYY'), ('  2024   01', 'YYYY MM'),
  ('2024-01-02 12:04 AM', 'YYYY-MM-DD HH:MI AM'), ('2024-01-02T15:04:05.12', 'YYYY-MM-DD"T"HH24:MI:SS.MS'), ('2024-01-02 03 -05:30', 'YYYY-MM-DD HH24 TZH:TZM')) v (t, f) ORDER BY t;
: t text | f text | to_timestamp timestamp with time zone
| "  2024   01" | YYYY MM | 2024-01-01 00:00:00+00
| 2 january 95 | DD Month YY | 1995-01-02 00:00:00+00
| 2024 | YYYY-MM-DD | 2024-01-01 00:00:00+00
| 2024 366 | YYYY DDD | 2024-12-31 00:00:00+00
| 2024-01-02 03 -05:30 | YYYY-MM-DD HH24 TZH:TZM | 2024-01-02 08:30:00+00
| 2024-01-02 12:04 AM | YYYY-MM-DD HH:MI AM | 2024-01-02 00:04:00+00
| 2024-01-02T15:04:05.12 | YYYY-MM-DD"T"HH24:MI:SS.MS | 2024-01-02 15:04:05.12+00
| 2024-10-3 | IYYY-IW-ID | 2024-03-06 00:00:00+00
| 2024/1/2 | YYYY-MM-DD | 2024-01-02 00:00:00+00
| 20240102 | YYYYMMDD | 2024-01-02 00:00:00+00
| 44 BC | YYYY BC | 0044-01-01 00:00:00+00 BC
| Monday 5th Feb 2024 | Day DDth Mon YYYY | 2024-02-05 00:00:00+00
SELECT to_date('02 Jan 2024', 'DD Mon YYYY'), to_date('2451187', 'J');
: to_date date | to_date date
| 2024-01-02 | 1999-01-08
SELECT to_date('2024-02-30', 'YYYY-MM-DD');
! 22008
SELECT to_date('abc', 'YYYY');
! 22007
SELECT to_date('2024 2025', 'YYYY YYYY');
! 22007
SELECT to_date('2024-10', 'IYYY-MM');
! 22007
SELECT to_timestamp('15:04', 'HH:MI');
! 22007

SET TIME ZONE 'America/St_Johns';
= SET
SELECT to_char(timestamptz '2024-07-01 12:00Z', 'HH24:MI TZ tz OF TZH:TZM'), to_timestamp('2024-01-02 03', 'YYYY-MM-DD HH24');
: to_char text | to_timestamp timestamp with time zone
| 09:30 NDT ndt -02:30 -02:30 | 2024-01-02 03:00:00-03:30

SELECT t, f, to_number(t, f) FROM (VALUES ('1,234.567', '9G999D99'), ('$ 12.50', 'L999.99'), ('12-', '99S'), ('<7>', '9PR'), ('3.1-', '9.9MI'),
  ('-42', '999'), ('12345', '99'), ('21st', '99th'), ('1234', '99V99'), ('no 5', '"no"9'), ('1', '')) v (t, f);
: t text | f text | to_number numeric
| 1,234.567 | 9G999D99 | 1234.56
| $ 12.50 | L999.99 | 12.50
| 12- | 99S | -12
| <7> | 9PR | -7
| 3.1- | 9.9MI | -3.1
| -42 | 999 | -42
| 12345 | 99 | 12
| 21st | 99th | 21
| 1234 | 99V99 | 12.340000000000000000
| no 5 | "\"no\"9" | 5
| 1 | "" | NULL
SELECT to_number('abc', '999');
! 22P02
SELECT n, to_char(n, '9.99EEEE'), to_char(n::float8, '9.9EEEE'), to_char(n, 'RN'), to_char(n, 'FMrn'), to_char(n, '9999V99'), to_char(n, 'L9999')
  FROM unnest(ARRAY[0, 1994, -0.00456, 9.999]) n;
: n numeric | to_char text | to_char text | to_char text | to_char text | to_char text | to_char text
| 0 | " 0.00e+00" | " 0.0e+00" | ############### | ############### | "      0" | "     0"
| 1994 | " 1.99e+03" | " 2.0e+03" | "        MCMXCIV" | mcmxciv | " 199400" | "  1994"
| -0.00456 | -4.56e-03 | -4.6e-03 | ############### | ############### | "      0" | "     0"
| 9.999 | " 10.00e+00" | " 1.0e+01" | "              X" | x | "   1000" | "    10"
SELECT to_char(1, '9V9.9');
! 42601
SELECT to_char(1, 'FM9EEEE');
! 42601
SELECT to_date('21 07', 'CC YY'), to_date('20', 'CC'), to_date('2 BC', 'CC BC'), to_date('2,024 10', 'Y,YYY WW'), to_date('2024 3 2', 'YYYY MM W');
: to_date date | to_date date | to_date date | to_date date | to_date date
| 2007-01-01 | 1901-01-01 | 0200-01-01 BC | 2024-03-04 | 2024-03-08
SELECT to_number(n, 'RN') FROM unnest('{MCMLXXXIV,xlii,"  III ",MMMDCCCLXXXVIII,"X I"}'::text[]) n;
: to_number numeric
| 1984
| 42
| 3
| 3888
| 10
SELECT count(*) FROM generate_series(1, 3999, 7) n WHERE to_number(to_char(n, 'FMRN'), 'RN') = n;
: count bigint
| 572
SELECT to_number('IIII', 'RN');
! 22P02
SELECT to_number('IC', 'RN');
! 22P02
SELECT to_number('7', 'RN');
! 22P02
SELECT to_number('X', 'RNRN');
! 42601
SELECT to_char(10, 'SRN');
! 42601
