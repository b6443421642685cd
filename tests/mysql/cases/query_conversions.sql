-- Operands that take their type or their collation from the others, and the last digits of numbers.
select 'Q' between 'p' and 'r' collate utf8mb4_bin, 'q' between 'P' collate utf8mb4_bin and 'R', 'Q' between 'p' and binary 'r', 'Q' in ('q', binary 'r');
: 'Q' between 'p' and 'r' collate utf8mb4_bin integer | 'q' between 'P' collate utf8mb4_bin and 'R' integer | 'Q' between 'p' and binary 'r' integer | 'Q' in ('q', binary 'r') integer
| 0 | 0 | 0 | 0
select '20' between '3' and 21, '20' between 3 and '3', '2021-6-7' between date '2021-06-01' and '2021-07-01';
: '20' between '3' and 21 integer | '20' between 3 and '3' integer | '2021-6-7' between date '2021-06-01' and '2021-07-01' integer
| 1 | 0 | 1
select substring_index('x:::y', '::', -1), substring_index('ooooo', 'oo', -2), substring_index('ooooo', 'oo', -3), substring_index(binary 'x:::y', '::', -1);
: substring_index('x:::y', '::', -1) text | substring_index('ooooo', 'oo', -2) text | substring_index('ooooo', 'oo', -3) text | substring_index(binary 'x:::y', '::', -1) binary
| :y | ooo | ooooo | 0x79
select pi(), -pi(), 2 * pi(), pi() / 4, pi() + 0.0000000000, pi() + 0e0, concat(pi()), coalesce(pi(), 1), round(pi(), 9), sum(pi()), avg(pi());
: pi() double | -pi() double | 2 * pi() double | pi() / 4 double | pi() + 0.0000000000 double | pi() + 0e0 double | concat(pi()) text | coalesce(pi(), 1) double | round(pi(), 9) double | sum(pi()) double | avg(pi()) double
| 3.141593 | -3.141593 | 6.283185 | 0.7853981634 | 3.1415926536 | 3.141592653589793 | 3.141593 | 3.141593 | 3.141592654 | 3.141593 | 3.1415926536
select log(3, 9), log(3, 81), ln(3), exp(1);
: log(3, 9) double | log(3, 81) double | ln(3) double | exp(1) double
| 2 | 4 | 1.0986122886681098 | 2.718281828459045
select sum(-0e0), avg(-0e0), min(-0e0);
: sum(-0e0) double | avg(-0e0) double | min(-0e0) double
| 0 | 0 | -0
select cast(29999999999999999999 as signed), cast(18446744073709551615 as signed), cast(18446744073709551615.0 as signed), cast(29999999999999999999 as unsigned), cast(1e19 as unsigned), cast('29999999999999999999' as signed);
: cast(29999999999999999999 as signed) integer | cast(18446744073709551615 as signed) integer | cast(18446744073709551615.0 as signed) integer | cast(29999999999999999999 as unsigned) integer | cast(1e19 as unsigned) integer | cast('29999999999999999999' as signed) integer
| 9223372036854775807 | -1 | 9223372036854775807 | 18446744073709551615 | 9223372036854775807 | -1
select 29999999999999999999 | 0, 1e30 | 0, 18446744073709551615 | 0, hex(29999999999999999999);
: "29999999999999999999 | 0" integer | "1e30 | 0" integer | "18446744073709551615 | 0" integer | hex(29999999999999999999) text
| 9223372036854775807 | 9223372036854775807 | 18446744073709551615 | 7FFFFFFFFFFFFFFF
create table one (a int, x text, b int);
= 0
create table two (b int, y text, a int);
= 0
insert into one values (1, 'x', 2);
= 1
insert into two values (2, 'y', 1), (4, 'z', 3);
= 2
select * from one right join two using (a) order by a;
: a integer | b integer | y text | x text | b integer
| 1 | 2 | y | x | 2
| 3 | 4 | z | NULL | NULL
select * from one natural right join two order by a;
: b integer | a integer | y text | x text
| 2 | 1 | y | x
| 4 | 3 | z | NULL
select * from one join two using (b, a);
: a integer | b integer | x text | y text
| 1 | 2 | x | y
create view joined as select * from one right join two using (a, b);
= 0
select * from joined order by a;
: b integer | a integer | y text | x text
| 2 | 1 | y | x
| 4 | 3 | z | NULL
drop database if exists cases_latin;
= 0
create database cases_latin collate latin1_bin;
= 1
use cases_latin;
= 0
select @@collation_database, @@character_set_database;
: @@collation_database text | @@character_set_database text
| latin1_bin | latin1
use cases;
= 0
drop database cases_latin;
= 0
