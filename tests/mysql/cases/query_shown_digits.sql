-- The digits that computed numbers keep and show.
CREATE TABLE s (g int, f float, pay decimal(6,2), b bit(1), w bit(9), ti tinyint, mi mediumint, bi bigint, y year);
= 0
INSERT INTO s VALUES (1, 1.1, 5, 0, 300, 1, 1, 1, 2020), (2, NULL, 7.5, 1, 65, 2, 2, 2, 0);
= 2
-- A FLOAT beside other numbers.
SELECT IFNULL(f, 0) a, IFNULL(f, g) b, IFNULL(f, ti) c, IFNULL(f, mi) d, IFNULL(f, bi) e, IFNULL(f, y) f, IFNULL(f, pay) g, IFNULL(f, 0.5) h, IFNULL(f, g + 1) i, IFNULL(f, TRUE) j, IFNULL(f, 16777217) k, IFNULL(f, NULL) l FROM s;
: a float | b double | c float | d float | e float | f float | g double | h double | i float | j float | k float | l float
| 1.1 | 1.100000023841858 | 1.1 | 1.1 | 1.1 | 1.1 | 1.100000023841858 | 1.100000023841858 | 1.1 | 1.1 | 1.1 | 1.1
| 0 | 2 | 2 | 2 | 2 | 0 | 7.5 | 0.5 | 3 | 1 | 16777200 | NULL
SELECT IFNULL(0, f) a, COALESCE(ti, f) b, COALESCE(bi, f) c, COALESCE(f, 0, g) d, COALESCE(f, ti, mi) e, COALESCE(ti, mi, f) f, COALESCE(ti, 0, f) g FROM s;
: a double | b float | c double | d double | e float | f float | g double
| 0 | 1 | 1 | 1.100000023841858 | 1.1 | 1 | 1
| 0 | 2 | 2 | 0 | 2 | 2 | 2
SELECT IF(g = 1, f, 0) a, CASE WHEN g = 1 THEN f ELSE 0 END b, GREATEST(f, 0) c, LEAST(f, 5) d, GREATEST(f, g) e, IFNULL(f, 16777217) + 0 f, CONCAT(IFNULL(f, 0)) g, CONCAT(IF(g = 1, f, 0)) h, ABS(IFNULL(f, 0)) i FROM s;
: a float | b float | c float | d float | e double | f double | g text | h text | i double
| 1.1 | 1.1 | 1.1 | 1.1 | 1.100000023841858 | 1.100000023841858 | 1.100000023841858 | 1.1 | 1.100000023841858
| 0 | 0 | NULL | NULL | NULL | 16777217 | 0 | 0 | 0
SELECT f FROM s UNION ALL SELECT 16777217;
: f float
| 1.1
| NULL
| 16777200
SELECT f FROM s UNION ALL SELECT g FROM s;
: f double
| 1.100000023841858
| NULL
| 1
| 2
SELECT SUM(IFNULL(f, 0)) a, MAX(IFNULL(f, 0)) b, IFNULL(MAX(f), 0) c FROM s;
: a double | b float | c float
| 1.100000023841858 | 1.1 | 1.1
SELECT LAG(f, 1, 0) OVER (ORDER BY g) a FROM s;
: a float
| 0
| 1.1
-- IF and CASE show the digits of the chosen result, but operations on them show those of the type.
SELECT IF(g = 1, pay, 0) a, CONCAT(CASE WHEN g = 1 THEN pay ELSE 0 END) b, IF(g = 1, pay, 0) + 1 c, IF(g = 1, pay, 0) * 1.5 d, IF(g = 1, pay, 0) / 3 e, -IF(g = 1, pay, 0) f, ABS(IF(g = 1, pay, 0)) g, ROUND(IF(g = 1, pay, 0), 1) h, IFNULL(IF(g = 1, pay, 0), 1) i, GREATEST(IF(g = 1, pay, 0), 0) j, IF(g = 9, 1.234, IF(g = 1, pay, 0)) k, IF(g > 0, IF(g = 1, pay, 0) + 1, 0) l FROM s;
: a decimal | b text | c decimal | d decimal | e decimal | f decimal | g decimal | h decimal | i decimal | j decimal | k decimal | l decimal
| 5.00 | 5.00 | 6.00 | 7.500 | 1.666667 | -5.00 | 5.00 | 5.0 | 5.00 | 5.00 | 5.00 | 6.00
| 0 | 0 | 1.00 | 0.000 | 0.000000 | 0.00 | 0.00 | 0.0 | 0.00 | 0.00 | 0 | 1.00
SELECT SUM(IF(g = 9, pay, 0)) a, AVG(IF(g = 9, pay, 0)) b, MIN(IF(g = 9, pay, 0)) c, CAST(MAX(CASE WHEN g = 9 THEN pay ELSE 1 END) AS char) d, GROUP_CONCAT(IF(g = 9, pay, 0)) e, JSON_ARRAYAGG(IF(g = 9, pay, 0)) f, SUM(DISTINCT IF(g = 9, pay, 0)) g, SUM(CASE g WHEN 9 THEN pay ELSE 0 END) h FROM s;
: a decimal | b decimal | c decimal | d text | e text | f json | g decimal | h decimal
| 0.00 | 0.000000 | 0.00 | 1.00 | 0.00,0.00 | [0, 0] | 0.00 | 0.00
SELECT x FROM (SELECT IF(g = 9, pay, 0) x FROM s) t;
: x decimal
| 0
| 0
SELECT SUM(x), MAX(x) FROM (SELECT IF(g = 9, pay, 0) x FROM s) t;
: SUM(x) decimal | MAX(x) decimal
| 0.00 | 0.00
SELECT x FROM (SELECT IF(g = 9, pay, 0) x FROM s LIMIT 5) t;
: x decimal
| 0.00
| 0.00
SELECT (SELECT IF(g = 9, pay, 0) FROM s LIMIT 1) x;
: x decimal
| 0.00
SELECT DISTINCT IF(g = 9, pay, 0) x FROM s;
: x decimal
| 0.00
SELECT IF(g = 9, pay, 0) x FROM s GROUP BY x;
: x decimal
| 0.00
SELECT IF(COUNT(*) = 9, SUM(pay), 0) x FROM s GROUP BY g;
: x decimal
| 0
| 0
SELECT IF(g = 9, pay, 0) x FROM s UNION ALL SELECT 1;
: x decimal
| 0.00
| 0.00
| 1.00
SELECT SUM(IF(g = 9, pay, 0)) OVER w a, FIRST_VALUE(IF(g = 9, pay, 0)) OVER w b, LAG(pay, 1, 0) OVER w c, LAG(pay, 1, 1.2345) OVER w d, LEAD(g, 1, 0.5) OVER w e FROM s WINDOW w AS (ORDER BY g);
: a decimal | b decimal | c decimal | d decimal | e decimal
| 0.00 | 0.00 | 0.00 | 1.2345 | 2.0
| 0.00 | 0.00 | 5.00 | 5.0000 | 0.5
-- A quotient has more digits than it shows.
SELECT JSON_OBJECT('a', 1 / 3) a, JSON_ARRAY(2 / 3, 1 / 3 * 3, 10 / 4, ROUND(1 / 3, 2), 1.123456 / 3, -(1 / 3), IFNULL(1 / 3, 0), IF(1, 1 / 3, 0), COALESCE(1, 2.50), (SELECT 1 / 3)) b, CAST(1 / 3 AS JSON) c, JSON_SET('{}', '$.a', 2 / 3) d;
: a json | b json | c json | d json
| {"a": 0.333333333} | [0.666666666, 0.999999999, 2.500000000, 0.33, 0.374485333333333333, -0.333333333, 0.333333333, 0.333333333, 1, 0.333333333] | 0.333333333 | {"a": 0.666666666}
SELECT JSON_ARRAY(AVG(g), AVG(pay), SUM(pay / 3), MAX(g / 3)) a, JSON_ARRAYAGG(g / 3) b, JSON_OBJECTAGG(g, pay / 3) c FROM s;
: a json | b json | c json
| [1.500000000, 6.250000000, 4.166666666, 0.666666666] | [0.333333333, 0.666666666] | {"1": 1.666666666, "2": 2.500000000}
SELECT IFNULL(g / 3, 0) * 3 a, IF(g, g / 3, 0) * 3 b, IF(g, g / 3, 0) c, IF(g, g / 3, 0.123456) d, GREATEST(g / 3, 0) * 3 e, (SELECT g / 3) * 3 f, IFNULL(g / 3, 0) = 0.3333 g, ANY_VALUE(g / 3) * 3 h FROM s;
: a decimal | b decimal | c decimal | d decimal | e decimal | f decimal | g integer | h decimal
| 1.0000 | 1.0000 | 0.3333 | 0.3333 | 1.0000 | 1.0000 | 0 | 1.0000
| 2.0000 | 2.0000 | 0.6667 | 0.6667 | 2.0000 | 2.0000 | 0 | 2.0000
SELECT x, x * 3, JSON_ARRAY(x) FROM (SELECT g / 3 x FROM s) t;
: x decimal | x * 3 decimal | JSON_ARRAY(x) json
| 0.3333 | 1.0000 | [0.333333333]
| 0.6667 | 2.0000 | [0.666666666]
SELECT x * 3 FROM (SELECT g / 3 x FROM s LIMIT 1) t;
: x * 3 decimal
| 0.9999
SELECT x * 3 FROM (SELECT 1 / 3 x) t;
: x * 3 decimal
| 0.9999
SELECT x * 3 FROM (SELECT SUM(g) / 9 x FROM s) t;
: x * 3 decimal
| 0.9999
WITH t AS (SELECT g / 3 x FROM s) SELECT x * 3 FROM t;
: x * 3 decimal
| 1.0000
| 2.0000
CREATE VIEW thirds AS SELECT g / 3 x, IF(g = 9, pay, 0) y FROM s;
= 0
SELECT x, x * 3, y FROM thirds;
: x decimal | x * 3 decimal | y decimal
| 0.3333 | 1.0000 | 0
| 0.6667 | 2.0000 | 0
SET @a = 1 / 3, @b = IF(0, 1.50, 0);
= 0
SELECT 2 / 3, IFNULL(f, 0) INTO @c, @d FROM s WHERE g = 1;
= 1
SELECT @e := 1 / 3;
: @e := 1 / 3 decimal
| 0.3333
SELECT @a, @b, @c, @d, @e;
: @a decimal | @b decimal | @c decimal | @d double | @e decimal
| 0.333333333 | 0 | 0.666666666 | 1.100000023841858 | 0.333333333
CREATE TABLE kept (t varchar(30), d double);
= 0
INSERT INTO kept SELECT g / 3, IFNULL(g / 3, 0) FROM s;
= 2
INSERT INTO kept SELECT IF(g = 9, pay, 0), g / 3 FROM s;
= 2
SELECT * FROM kept;
: t text | d double
| 0.333333333 | 0.333333333
| 0.666666666 | 0.666666666
| 0 | 0.333333333
| 0 | 0.666666666
CREATE TABLE copied AS SELECT IFNULL(f, 0) a, IF(g = 9, pay, 0) b, g / 3 c FROM s;
= 2
SELECT * FROM copied;
: a float | b decimal | c decimal
| 1.1 | 0.00 | 0.3333
| 0 | 0.00 | 0.6667
-- Floats in JSON.
SELECT CAST('[1e2, 1E-7, 1.5e30, 1e15, 1e-20, 100000000000000000000, 18446744073709551615, "1e2"]' AS JSON) a, JSON_TYPE('1e2') b, JSON_ARRAY(1e2, 1e30, 1000000000000000.5) c;
: a json | b text | c json
| [100.0, 0.0000001, 1.5e30, 1e15, 1e-20, 1e20, 18446744073709551615, "1e2"] | DOUBLE | [100.0, 1e30, 1000000000000000.5]
-- Other types.
SELECT GROUP_CONCAT(b ORDER BY b) a, GROUP_CONCAT(w) b, GROUP_CONCAT(DISTINCT w) c, GROUP_CONCAT(w, 'x' ORDER BY g) d, GROUP_CONCAT(CONCAT(w) ORDER BY g) e FROM s;
: a binary | b binary | c binary | d binary | e binary
| 0x302c31 | 0x012c2c0041 | 0x36352c333030 | 0x333030782c363578 | 0x012c2c0041
SELECT COALESCE(w, g) FROM s;
: COALESCE(w, g) decimal
| 300
| 65
SELECT w FROM s UNION SELECT g FROM s;
: w decimal
| 300
| 65
| 1
| 2
SELECT y FROM s UNION SELECT y FROM s;
: y year
| 2020
| 0000
SELECT NULLIF(DATE '2020-01-01', DATE '2020-01-02') a, NULLIF(TIME '10:00:00', 1) b, NULLIF(DATE '2020-01-01', '2020-01-01') c, NULLIF(DATE '2020-01-01', 1) + 0 d, NULLIF(DATE '2020-01-01', 1) + INTERVAL 1 DAY e;
: a text | b text | c text | d double | e text
| 2020-01-01 | 10:00:00 | NULL | 20200101 | 2020-01-02
SELECT * FROM (VALUES ROW(1), ROW(2.5), ROW(1 / 3)) v;
: column_0 decimal
| 1.0000
| 2.5000
| 0.3333
SELECT TIMEDIFF(DATE '2020-01-02', TIMESTAMP '2020-01-01 00:00:00') a, TIMEDIFF(DATE '2020-01-02', DATE '2020-01-01') b;
: a time | b time
| NULL | 24:00:00
CREATE PROCEDURE divide() BEGIN DECLARE t text; DECLARE d decimal(20,9); SET t = 1 / 3; SELECT SUM(g) / 9 INTO d FROM s; SELECT t, d; END;
= 0
CALL divide();
: t text | d decimal
| 0.333333333 | 0.333333333
CREATE TABLE measured (n int PRIMARY KEY, d decimal(8,3));
= 0
INSERT INTO measured VALUES (1, 1.5), (2, -2.555), (3, NULL), (4, 0.1), (5, 77.7);
= 5
SELECT STD(d), VARIANCE(d), STDDEV_SAMP(d), VAR_SAMP(d) FROM measured;
: STD(d) double | VARIANCE(d) double | STDDEV_SAMP(d) double | VAR_SAMP(d) double
| 33.81430639814308 | 1143.4073171875 | 39.04539780285678 | 1524.5430895833333
SELECT STD(d), VAR_SAMP(d) FROM measured WHERE n < 3;
: STD(d) double | VAR_SAMP(d) double
| 2.0275000000000003 | 8.221512500000001
SELECT n, STDDEV_POP(d) OVER (ORDER BY n ROWS 1 PRECEDING) a, VAR_SAMP(d) OVER (ORDER BY n) b FROM measured;
: n integer | a double | b double
| 1 | 0 | NULL
| 2 | 2.0275000000000003 | 8.221512500000001
| 3 | 0 | 8.221512500000001
| 4 | 0 | 4.242008333333334
| 5 | 38.8 | 1524.5430895833333
