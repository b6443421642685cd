-- Bit strings.
SELECT B'0110', X'a1', bit '101', '101'::bit, B'101'::bit(5), B'101'::varbit(2), 44::bit(10), (-3)::bit(35), X'ffffffff'::int, ('x' || md5('a'))::bit(64)::bigint;
: ?column? bit | ?column? bit | bit bit | bit bit | bit bit | varbit bit varying | bit bit | bit bit | int4 integer | int8 bigint
| 0110 | 10100001 | 101 | 1 | 10100 | 10 | 0000101100 | 11111111111111111111111111111111101 | -1 | 919145239626757800
SELECT B'0110' & B'0011', B'0110' | B'0011', B'0110' # B'0011', ~B'01', B'0110' << 1, B'0110' >> 9, B'0110' << -1, B'01' || B'1';
: ?column? bit | ?column? bit | ?column? bit | ?column? bit | ?column? bit | ?column? bit | ?column? bit | ?column? bit varying
| 0010 | 0111 | 0101 | 10 | 1100 | 0000 | 0011 | 011
SELECT length(b), octet_length(b), bit_count(b), substring(b FROM 3 FOR 4), position(B'11' IN b), overlay(b PLACING B'00' FROM 2), get_bit(b, 1), set_bit(b, 0, 1) FROM (VALUES (B'010011001')) v (b);
: length integer | octet_length integer | bit_count bigint | substring bit | position integer | overlay bit | get_bit integer | set_bit bit
| 9 | 2 | 4 | 0011 | 5 | 000011001 | 1 | 110011001
SELECT B'12';
! 22P02
SELECT B'1' & B'10';
! 22026
SELECT get_bit(B'1', 1);
! 2202E
SELECT X'123456789'::int;
! 22003
CREATE TABLE flags (a bit(3) DEFAULT B'001', b varbit(4) PRIMARY KEY, c bit);
= CREATE TABLE
INSERT INTO flags VALUES ('101', '1', '1'), (DEFAULT, '', '0'), ('111', '10', NULL), ('011', '0111', NULL);
= INSERT 0 4
INSERT INTO flags VALUES ('1', '0');
! 22026
INSERT INTO flags VALUES ('111', '00000');
! 22001
SELECT * FROM flags ORDER BY b;
: a bit | b bit varying | c bit
| 001 | "" | 0
| 011 | 0111 | NULL
| 101 | 1 | 1
| 111 | 10 | NULL
SELECT bit_and(a), bit_or(a), bit_xor(a) FROM flags WHERE b >= B'0';
: bit_and bit | bit_or bit | bit_xor bit
| 001 | 111 | 001

-- Money.
SELECT a::money FROM unnest(ARRAY['1', '$1,234,567.895', '(12.3)', '-$100', '999.994', '', '-92233720368547758.08']) a;
: a money
| $1.00
| $1,234,567.90
| -$12.30
| -$100.00
| $999.99
| $0.00
| -$92,233,720,368,547,758.08
SELECT '1x'::money;
! 22P02
SELECT '92233720368547758.08'::money;
! 22003
CREATE TABLE prices (amount money UNIQUE, at timetz(1));
= CREATE TABLE
INSERT INTO prices VALUES (10, '10:00:00.26+02'), (-2.505, '08:00:00.3'), ('3', '23:00 EST');
= INSERT 0 3
SELECT amount, amount / 7, amount / 7.0, 2 * amount - '1', amount / '4'::money, amount::numeric FROM prices ORDER BY 1;
: amount money | ?column? money | ?column? money | ?column? money | ?column? double precision | amount numeric
| -$2.51 | -$0.35 | -$0.36 | -$6.02 | -0.6275 | -2.51
| $3.00 | $0.42 | $0.43 | $5.00 | 0.75 | 3.00
| $10.00 | $1.42 | $1.43 | $19.00 | 2.5 | 10.00
SELECT sum(amount), min(amount), max(at) FROM prices;
: sum money | min money | max time with time zone
| $10.49 | -$2.51 | 23:00:00-05
SELECT amount / 0 FROM prices;
! 22012
SELECT amount > 1 FROM prices;
! 42883

-- Time with time zone.
SELECT at, at + interval '3 hours', at - interval '11 hours', at AT TIME ZONE 'UTC', date '2024-01-01' + at, at::time, extract(epoch FROM at), date_part('timezone_hour', at) FROM prices ORDER BY 1;
: at time with time zone | ?column? time with time zone | ?column? time with time zone | timezone time with time zone | ?column? timestamp with time zone | at time without time zone | extract numeric | date_part double precision
| 10:00:00.3+02 | 13:00:00.3+02 | 23:00:00.3+02 | 08:00:00.3+00 | 2024-01-01 08:00:00.3+00 | 10:00:00.3 | 28800.300000 | 2
| 08:00:00.3+00 | 11:00:00.3+00 | 21:00:00.3+00 | 08:00:00.3+00 | 2024-01-01 08:00:00.3+00 | 08:00:00.3 | 28800.300000 | 0
| 23:00:00-05 | 02:00:00-05 | 12:00:00-05 | 04:00:00+00 | 2024-01-02 04:00:00+00 | 23:00:00 | 100800.000000 | -5
SELECT extract(day FROM timetz '10:00');
! 0A000
SELECT '25:00+01'::timetz;
! 22008
SET TIME ZONE 'Asia/Kolkata';
= SET
SELECT time with time zone '10:00', time '10:00'::timetz, timestamptz '2024-01-01 00:00Z'::timetz, pg_typeof(current_time), current_time(0) IS NULL;
: timetz time with time zone | timetz time with time zone | timetz time with time zone | pg_typeof regtype | ?column? boolean
| 10:00:00+05:30 | 10:00:00+05:30 | 05:30:00+05:30 | time with time zone | f
SELECT column_name, data_type, character_maximum_length, datetime_precision FROM information_schema.columns WHERE table_name IN ('flags', 'prices');
: column_name name | data_type character varying | character_maximum_length integer | datetime_precision integer
| a | bit | 3 | NULL
| b | bit varying | 4 | NULL
| c | bit | 1 | NULL
| amount | money | NULL | NULL
| at | time with time zone | NULL | 1
SELECT format_type(atttypid, atttypmod), atttypmod FROM pg_attribute WHERE attrelid IN ('flags'::regclass, 'prices'::regclass) AND attnum > 0;
: format_type text | atttypmod integer
| bit(3) | 3
| bit varying(4) | 4
| bit(1) | 1
| money | -1
| time(1) with time zone | 1

-- Text without case, and the types of system columns.
SELECT 'a'::citext;
! 42704
CREATE EXTENSION citext;
= CREATE EXTENSION
CREATE TABLE people (name citext PRIMARY KEY);
= CREATE TABLE
INSERT INTO people VALUES ('bob'), ('Carl'), ('ANN');
= INSERT 0 3
INSERT INTO people VALUES ('Bob');
! 23505
SELECT name, name = 'BOB', name = 'BOB'::text, length(name), 12::citext::int FROM people ORDER BY name;
: name citext | ?column? boolean | ?column? boolean | length integer | int4 integer
| ANN | f | f | 3 | 12
| bob | t | f | 3 | 12
| Carl | f | f | 4 | 12
SELECT '(1,2)'::tid < '(1,10)', '7'::xid = 7;
: ?column? boolean | ?column? boolean
| t | t
