-- ALTER TABLE copies some values otherwise than an assignment would.
CREATE TABLE t (n int, f double, j decimal(3,1), y year, c time, b varchar(5), d text, at datetime(1));
= 0
INSERT INTO t VALUES (2, 2, 2.5, 0, '00:20:10', '2', '2024-03-05 23:59:59.9', '2024-03-05 23:59:59.5');
= 1
SELECT concat(y) a, length(y) b, cast(at AS signed) c, at | 0 d, cast(time '10:00:59.5' AS unsigned) e, date(at) f FROM t;
: a text | b integer | c integer | d integer | e integer | f date
| 0000 | 4 | 20240306000000 | 20240306000000 | 100100 | 2024-03-05
ALTER TABLE t MODIFY at year;
! 1264
ALTER TABLE t MODIFY n enum('2','1'), MODIFY f enum('2','1'), MODIFY j json, MODIFY y char(4), MODIFY c year;
= 0
ALTER TABLE t MODIFY b bit(8), MODIFY d date, MODIFY at bigint;
= 0
SELECT * FROM t;
: n text | f text | j json | y text | c year | b bit | d date | at integer
| 2 | 2 | 2.5 | 0000 | 2010 | 0x02 | 2024-03-06 | 20240306000000
UPDATE t SET n = 2, b = '2', d = '2024-12-31 23:59:59.5', at = time '10:59:59.5';
= 1
SELECT n, b, d, at FROM t;
: n text | b bit | d date | at integer
| 1 | 0x32 | 2025-01-01 | 110000
