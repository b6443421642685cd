-- In input, the session's zone decides what an abbreviation means, if it has ever used it.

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
~ ! 22007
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
~ ! 22007
SELECT '2024-01-01 12:00 BBB'::text::timestamptz;
: timestamptz timestamp with time zone
| 2024-01-01 11:00:00+01
