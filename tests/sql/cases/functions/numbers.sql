-- Integers: result types, rounding towards zero, and overflow at each width.
SELECT 1::int2 + 1::int2, 1::int2 + 1, 1 + 1::int8, 1::int2 * 2::int8, 5::int2 % 3, 1 + '2';
: ?column? smallint | ?column? integer | ?column? bigint | ?column? bigint | ?column? integer | ?column? integer
| 2 | 2 | 2 | 2 | 2 | 3
SELECT 7 / 2, -7 / 2, 7 / -2, 7 % 3, -7 % 3, 7 % -3, mod(9, 4), -(3), +(3), @ -4, abs(-4::int8);
: ?column? integer | ?column? integer | ?column? integer | ?column? integer | ?column? integer | ?column? integer | mod integer | ?column? integer | ?column? integer | ?column? integer | abs bigint
| 3 | -3 | -3 | 1 | -1 | 1 | 1 | -3 | 3 | 4 | 4
SELECT (-2147483648)::int4 % -1, (-9223372036854775808)::int8 % -1, 2147483647 + 1::int8;
: ?column? integer | ?column? bigint | ?column? bigint
| 0 | 0 | 2147483648
SELECT 32767::int2 + 1::int2;
! 22003
SELECT 2147483647 + 1;
! 22003
SELECT -2147483647 - 2;
! 22003
SELECT 65536 * 65536;
! 22003
SELECT 9223372036854775807 + 1;
! 22003
SELECT (-2147483648)::int4 / -1;
! 22003
SELECT (-9223372036854775808)::int8 / -1;
! 22003
SELECT abs((-32768)::int2);
! 22003
SELECT -((-2147483648)::int4);
! 22003
SELECT 1 / 0;
! 22012
SELECT 1 % 0;
! 22012

-- Bits. A shift wraps around instead of failing.
SELECT 12 & 10, 12 | 10, 12 # 10, ~12, 12::int2 & 10::int8, to_hex(255), to_hex(-1), to_hex(-1::int8);
: ?column? integer | ?column? integer | ?column? integer | ?column? integer | ?column? bigint | to_hex text | to_hex text | to_hex text
| 8 | 14 | 6 | -13 | 8 | ff | ffffffff | ffffffffffffffff
SELECT 1 << 4, 1 << 31, 1 << 32, 1::int2 << 15, 1::int8 << 40, -16 >> 2, 16 >> 33;
: ?column? integer | ?column? integer | ?column? integer | ?column? smallint | ?column? bigint | ?column? integer | ?column? integer
| 16 | -2147483648 | 1 | -32768 | 1099511627776 | -4 | 8
SELECT gcd(12, -18), gcd(0, 0), lcm(4, 6), lcm(0, 5), gcd(12::int8, 8), gcd(1.5, 2.25), lcm(1.5, 2);
: gcd integer | gcd integer | lcm integer | lcm integer | gcd bigint | gcd numeric | lcm numeric
| 6 | 0 | 12 | 0 | 4 | 0.75 | 6.0
SELECT lcm(2147483647, 2);
! 22003

-- Floats.
SELECT 1.5::float4 + 1::float4, 1.5::float4 + 1, 1.5::float4 * 2.0, 0.1::float4 + 0.1::float8, 0.1::float8 + 0.2;
: ?column? real | ?column? double precision | ?column? double precision | ?column? double precision | ?column? double precision
| 2.5 | 2.5 | 3 | 0.20000000149011612 | 0.30000000000000004
SELECT 1e14::float8, 1e15::float8, 0.0001::float8, 0.00001::float8, 1e23::float8, '5e-324'::float8, -(0::float8);
: float8 double precision | float8 double precision | float8 double precision | float8 double precision | float8 double precision | float8 double precision | ?column? double precision
| 100000000000000 | 1e+15 | 0.0001 | 1e-05 | 9.999999999999999e+22 | 5e-324 | -0
SELECT 100000::float4, 1000000::float4, 16777217::float4, 370370.125::float4, '3.4028235e38'::float4;
: float4 real | float4 real | float4 real | float4 real | float4 real
| 100000 | 1e+06 | 1.6777216e+07 | 370370.12 | 3.4028235e+38
SELECT 'nan'::float8 + 1, 'inf'::float8 - 'inf', '-Infinity'::float4 * 2, 1 / 'inf'::float8, 'nan'::float8 / 0;
: ?column? double precision | ?column? double precision | ?column? double precision | ?column? double precision | ?column? double precision
| NaN | NaN | -Infinity | 0 | NaN
SELECT 'nan'::float8 = 'nan', 'nan'::float8 > 'inf', 0::float8 = '-0', 0.1::float4 = 0.1, 16777217 = 16777216::float4;
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | t | t | f | f
SELECT 1e308::float8 * 10;
! 22003
SELECT 1e-308::float8 * 1e-308::float8;
! 22003
SELECT 3e38::float4 + 3e38::float4;
! 22003
SELECT 1::float8 / 0;
! 22012

-- Resolution.
SELECT 1.5::float8 % 2;
! 42883
SELECT '1' + '2';
! 42725
SELECT 1 + true;
! 42883
SELECT 1 + 'a';
! 22P02
SELECT 1 + '1'::text;
! 42883
SELECT num_nulls(1, NULL, 'a'), num_nonnulls(1, NULL, 'a'), NULL::int + 1;
: num_nulls integer | num_nonnulls integer | ?column? integer
| 1 | 2 | NULL

SELECT * FROM generate_series(1, 10, 4);
: generate_series integer
| 1
| 5
| 9
SELECT * FROM generate_series(3::int8, 1, -1);
: generate_series bigint
| 3
| 2
| 1
SELECT * FROM generate_series(1, 0);
: generate_series integer
SELECT * FROM generate_series(1, NULL);
: generate_series integer
SELECT * FROM generate_series(0, 1, 0.35);
: generate_series numeric
| 0
| 0.35
| 0.70
SELECT * FROM generate_series(9223372036854775806, 9223372036854775807);
: generate_series bigint
| 9223372036854775806
| 9223372036854775807
SELECT generate_series(1, 1000000000000) LIMIT 2;
: generate_series bigint
| 1
| 2
SELECT * FROM generate_series(1, 2, 0);
! 22023
