-- The functions and operators that come with index methods.
SELECT 1 <-> 5;
! 42883
SELECT set_limit(0.5);
! 42883
CREATE EXTENSION btree_gist;
= CREATE EXTENSION
CREATE EXTENSION pg_trgm;
= CREATE EXTENSION
SELECT public.set_limit(0.5);
: set_limit real
| 0.5
SELECT show_limit(), 'abc' <-> 'abd';
: show_limit real | ?column? real
| 0.5 | 0.6666666
SELECT 1 <-> 5, 5::int2 <-> 1::int2, 5::int8 OPERATOR(public.<->) 9, 1.5::real <-> '3', 1.5 <-> 0.25;
: ?column? integer | ?column? smallint | ?column? bigint | ?column? real | ?column? double precision
| 4 | 4 | 4 | 1.5 | 1.25
SELECT 2147483647 <-> -1;
! 22003
SELECT date '2020-01-01' <-> '2020-02-01', time '3:00' <-> '1:00', interval '3 hours' <-> '1 day';
: ?column? integer | ?column? interval | ?column? interval
| 31 | 02:00:00 | 1 day -03:00:00
SELECT timestamp '2020-01-01' <-> '2020-02-01 3:00', timestamptz '2020-01-02' <-> '2020-01-01';
: ?column? interval | ?column? interval
| 31 days 03:00:00 | 1 day
CREATE TABLE t (n int PRIMARY KEY);
= CREATE TABLE
INSERT INTO t VALUES (1), (5), (8);
= INSERT 0 3
CREATE INDEX summary ON t USING brin (n);
= CREATE INDEX
SELECT n FROM t ORDER BY n <-> 7 LIMIT 2;
: n integer
| 8
| 5
SELECT brin_summarize_new_values('summary'), brin_summarize_range('summary', 0);
: brin_summarize_new_values integer | brin_summarize_range integer
| 0 | 0
SELECT brin_summarize_new_values('t_pkey');
! 42809
