-- Integers and unknown literals choose the overload for double precision.
SELECT round(5), round('2.5'), round(3.5::float8), round(5, 1), floor(5), ceil(-0.5::float8), trunc(-1.7::float8), sign(-3);
: round double precision | round double precision | round double precision | round numeric | floor double precision | ceil double precision | trunc double precision | sign double precision
| 5 | 2 | 4 | 5.0 | 5 | -0 | -1 | -1
SELECT sqrt(2), |/ 16, cbrt(8), ||/ 64, 2 ^ 10, power(2, -1), pow(9, 0.5::float8), 2 ^ 3 ^ 2;
: sqrt double precision | ?column? double precision | cbrt double precision | ?column? double precision | ?column? double precision | power double precision | pow double precision | ?column? double precision
| 1.4142135623730951 | 4 | 2 | 4 | 1024 | 0.5 | 3 | 64
SELECT exp(0), ln(1), log(1000), log10(0.01::float8), pi(), degrees(pi()), radians(180);
: exp double precision | ln double precision | log double precision | log10 double precision | pi double precision | degrees double precision | radians double precision
| 1 | 0 | 3 | -2 | 3.141592653589793 | 180 | 3.141592653589793
SELECT sin(0), cos(0), tan(0), cot(0), asin(1), acos(1), atan(1), atan2(1, -1);
: sin double precision | cos double precision | tan double precision | cot double precision | asin double precision | acos double precision | atan double precision | atan2 double precision
| 0 | 1 | 0 | Infinity | 1.5707963267948966 | 0 | 0.7853981633974483 | 2.356194490192345
SELECT sinh(0), cosh(0), tanh('inf'), asinh(0), acosh(1), atanh(1), asinh(1e308)::numeric(10, 5);
: sinh double precision | cosh double precision | tanh double precision | asinh double precision | acosh double precision | atanh double precision | asinh numeric
| 0 | 1 | 1 | 0 | 0 | Infinity | 709.88936
SELECT power('nan'::float8, 0), power(1::float8, 'nan'), power('-inf'::float8, 3), exp('-inf'::float8), sin('nan');
: power double precision | power double precision | power double precision | exp double precision | sin double precision
| 1 | 1 | -Infinity | 0 | NaN
SELECT round(1.5::float8, 1);
! 42883
SELECT sqrt(-1);
! 2201F
SELECT ln(0);
! 2201E
SELECT log(-1);
! 2201E
SELECT power(0, -1);
! 2201F
SELECT power(-8, 0.5::float8);
! 2201F
SELECT power(10, 400);
! 22003
SELECT exp(1000);
! 22003
SELECT exp(-1000);
! 22003
SELECT asin(2);
! 22003
SELECT sin('inf');
! 22003
SELECT acosh(0);
! 22003

SELECT x, width_bucket(x, 0, 10, 5), width_bucket(x::float8, 10, 0, 5), width_bucket(x, ARRAY[0, 2, 9])
  FROM (VALUES (-1), (0), (1.99), (2), (10)) v (x) ORDER BY x;
: x numeric | width_bucket integer | width_bucket integer | width_bucket integer
| -1 | 0 | 6 | 0
| 0 | 1 | 6 | 1
| 1.99 | 1 | 5 | 1
| 2 | 2 | 5 | 2
| 10 | 6 | 1 | 3
SELECT width_bucket(1, 0, 0, 5);
! 2201G
SELECT width_bucket(1, 0, 10, 0);
! 2201G

SELECT bool_and(r >= 0 AND r < 1), count(DISTINCT r), count(DISTINCT u), min(substr(u::text, 15, 1))
  FROM (SELECT random() AS r, gen_random_uuid() AS u FROM generate_series(1, 20)) s;
: bool_and boolean | count bigint | count bigint | min text
| t | 20 | 20 | 4

SELECT sind(30), sind(-210), cosd(60), cosd(270), tand(135), tand(90), cotd(45), asind(-0.5), acosd(-0.5), atand(1), atan2d(-1, 0);
: sind double precision | sind double precision | cosd double precision | cosd double precision | tand double precision | tand double precision | cotd double precision | asind double precision | acosd double precision | atand double precision | atan2d double precision
| 0.5 | 0.5 | 0.5 | 0 | -1 | Infinity | 1 | -30 | 120 | 45 | -90
SELECT sind('infinity');
! 22003
SELECT asind(2);
! 22003
SELECT setseed(-0.25)::text, random();
: setseed text | random double precision
| "" | 0.5553213340039351
SELECT random() FROM generate_series(1, 2);
: random double precision
| 0.25148985326005135
| 0.7088686957046861
SELECT setseed(2);
! 22023
SELECT width_bucket(29::float8, 0, 100, 100), width_bucket(0, -1e200::float8, 1, 4), width_bucket(1e307::float8, -1.7e308, 1.7e308, 6);
: width_bucket integer | width_bucket integer | width_bucket integer
| 29 | 4 | 4
SELECT width_bucket(1 - 1e-60, 0, 1, 3), pg_lsn(4294967297.0);
: width_bucket integer | pg_lsn pg_lsn
| 3 | 1/1
