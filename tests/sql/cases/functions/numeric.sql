-- The scale of a result.
SELECT 1.50 + 2.125, 1.50 - 1.5, 1.50 * 2.10, 7.5 % 2, -7.5 % 2, div(7.5, 2), 1e3, 1.5e-3, -0.00;
: ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | div numeric | ?column? numeric | ?column? numeric | ?column? numeric
| 3.625 | 0.00 | 3.1500 | 1.5 | -1.5 | 3 | 1000 | 0.0015 | 0.00
SELECT 1 / 3.0, 2 / 3.0, 10 / 4.0, 1.0 / 1, 100000 / 3.0, 0 / 5.0, 0.00001 / 7, 9999 / 10000.0;
: ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric
| 0.33333333333333333333 | 0.66666666666666666667 | 2.5000000000000000 | 1.00000000000000000000 | 33333.333333333333 | 0.00000000000000000000 | 0.000001428571428571428571 | 0.99990000000000000000
SELECT 1e20 / 3, 1 / 3e20, 1.000000000000000000000001 / 3, -2 / 3.0;
: ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric
| 33333333333333333333 | 0.0000000000000000000033333333333333333333 | 0.333333333333333333333334 | -0.66666666666666666667

-- Beyond 64 bits.
SELECT 9223372036854775807.0 + 1, 9223372036854775807::numeric * 9223372036854775807, -9223372036854775808.0 - 0.5;
: ?column? numeric | ?column? numeric | ?column? numeric
| 9223372036854775808.0 | 85070591730234615847396907784232501249 | -9223372036854775808.5
SELECT 123456789012345678901234567890 % 97, 123456789012345678901234567890.5 / 0.25, 1e30 - 1e30, factorial(25);
: ?column? numeric | ?column? numeric | ?column? numeric | factorial numeric
| 52 | 493827156049382715604938271562.00 | 0 | 15511210043330985984000000
SELECT 1e30 = 1000000000000000000000000000000.00, 1e-30 > 0, -1e30 < -1, 1.0 = 1.00;
: ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| t | t | t | t
SELECT count(DISTINCT x) FROM (VALUES (1.0), (1.00), (1.000000000000000000000000), (1e30), (1e30 + 0.0)) v (x);
: count bigint
| 2
SELECT 1e131071 * 10;
! 22003
SELECT '1e-16384'::numeric;
! 22003
SELECT 1.0 / 0;
! 22012
SELECT 1.0 % 0;
! 22012

-- Rounding: ties go away from zero.
SELECT round(2.5), round(-2.5), round(1.005, 2), round(1.5, 3), round(1250, -2), round(49, -2), round(-0.004, 2);
: round numeric | round numeric | round numeric | round numeric | round numeric | round numeric | round numeric
| 3 | -3 | 1.01 | 1.500 | 1300 | 0 | 0.00
SELECT trunc(2.9), trunc(-2.99, 1), trunc(1299, -2), trunc(1.5, 3), ceil(1.1), ceil(-1.1), floor(-1.1), floor(2.0);
: trunc numeric | trunc numeric | trunc numeric | trunc numeric | ceil numeric | ceil numeric | floor numeric | floor numeric
| 2 | -2.9 | 1200 | 1.500 | 2 | -1 | -2 | 2
SELECT abs(-1.50), sign(-0.5), sign(0.0), scale(1.500), min_scale(1.500), trim_scale(1.500), trim_scale(100.0);
: abs numeric | sign numeric | sign numeric | scale integer | min_scale integer | trim_scale numeric | trim_scale numeric
| 1.50 | -1 | 0 | 3 | 1 | 1.5 | 100
SELECT 1.005::numeric(5, 2), 999.994::numeric(5, 2), 1::numeric(5, 2), 1250::numeric(2, -2), 0.0012::numeric(2, 4);
: numeric numeric | numeric numeric | numeric numeric | numeric numeric | numeric numeric
| 1.01 | 999.99 | 1.00 | 1300 | 0.0012
SELECT 999.995::numeric(5, 2);
! 22003
SELECT 'inf'::numeric(5, 2);
! 22003
SELECT 1::numeric(1001);
! 22023

-- Roots, powers and logarithms.
SELECT sqrt(2.0), sqrt(0.0), sqrt(1e10), sqrt(0.0001), sqrt(123456789012345678901234567890);
: sqrt numeric | sqrt numeric | sqrt numeric | sqrt numeric | sqrt numeric
| 1.414213562373095 | 0.000000000000000 | 100000.00000000000 | 0.01000000000000000 | 351364182882014.4
SELECT 2.0 ^ 10, 2.0 ^ -2, 1.05 ^ 30, (-2.0) ^ 3, 0.0 ^ 0, 10.0 ^ 30, 0.5 ^ 100;
: ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric
| 1024.0000000000000 | 0.2500000000000000 | 4.3219423751506620 | -8.0000000000000000 | 1.0000000000000000 | 1000000000000000000000000000000.0 | 0.0000000000000000000000000000007888609052210118
SELECT 2 ^ 0.5, 100 ^ 0.5, 10000 ^ 2.5, 0.001 ^ 1.5, 0 ^ 0.5, 1.0000000001 ^ 10000000000;
: ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric
| 1.4142135623730950 | 10.000000000000000 | 10000000000.000000 | 0.00003162277660168379 | 0.0000000000000000 | 2.7182818283231311
SELECT exp(1.0), exp(0.0), exp(-10.0), exp(50.0), ln(2.0), ln(1.0), ln(1.0001), ln(1e100);
: exp numeric | exp numeric | exp numeric | exp numeric | ln numeric | ln numeric | ln numeric | ln numeric
| 2.7182818284590452 | 1.0000000000000000 | 0.00004539992976248485 | 5184705528587072464087.5 | 0.6931471805599453 | 0.0000000000000000 | 0.00009999500033330834 | 230.25850929940457
SELECT log(100.0), log(2.0), log10(0.001), log(2, 1024), log(0.5, 10);
: log numeric | log numeric | log10 numeric | log numeric | log numeric
| 2.0000000000000000 | 0.3010299956639812 | -3.0000000000000000 | 10.0000000000000000 | -3.3219280948873623
SELECT sqrt(-1.0);
! 2201F
SELECT 0.0 ^ -1;
! 2201F
SELECT (-8.0) ^ 0.5;
! 2201F
SELECT 10.0 ^ 200000;
! 22003
SELECT exp(6000.0);
! 22003
SELECT ln(0.0);
! 2201E
SELECT log(1, 2);
! 22012
SELECT factorial(-1);
! 22003

-- NaN and the infinities.
SELECT x, x + 1, x * 0, x - x, 1 / x, 5 % x, x ^ 2, 0.5 ^ x, round(x, 1), sign(x), scale(x), x > 1e100
  FROM (VALUES ('nan'::numeric), ('infinity'), ('-inf')) v (x) ORDER BY x;
: x numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | ?column? numeric | round numeric | sign numeric | scale integer | ?column? boolean
| -Infinity | -Infinity | NaN | NaN | 0 | 5 | Infinity | Infinity | -Infinity | -1 | NULL | f
| Infinity | Infinity | NaN | NaN | 0 | 5 | Infinity | 0 | Infinity | 1 | NULL | t
| NaN | NaN | NaN | NaN | NaN | NaN | NaN | NaN | NaN | NaN | NULL | t
