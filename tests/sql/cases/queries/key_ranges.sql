-- Conditions that a planner turns into bounds on the primary key.
CREATE TABLE t (id smallint PRIMARY KEY);
= CREATE TABLE
INSERT INTO t VALUES (-32768), (-1), (0), (1), (2), (32767);
= INSERT 0 6
SELECT id FROM t WHERE 1 < id;
: id smallint
| 2
| 32767
SELECT id FROM t WHERE id >= 0 AND id > 0 AND id <= 2 AND id < 9;
: id smallint
| 1
| 2
SELECT id FROM t WHERE id = 1 AND id = 2;
: id smallint
SELECT id FROM t WHERE id BETWEEN 2 AND 1;
: id smallint
SELECT id FROM t WHERE id > NULL;
: id smallint
SELECT id FROM t WHERE id IN (2, 0, 2, NULL, 65537) ORDER BY id DESC;
: id smallint
| 2
| 0
SELECT id FROM t WHERE id = ANY ('{1,1,7}');
: id smallint
| 1
SELECT id FROM t WHERE id < 0 OR id <= -1 OR id = 2;
: id smallint
| -32768
| -1
| 2
-- Constants that the column's type cannot hold.
SELECT id FROM t WHERE id = 65536;
: id smallint
SELECT id FROM t WHERE id > 32767 OR id < -32768;
: id smallint
SELECT count(*) FROM t WHERE id < 32768 AND id > -9999999999 AND id <> 65536;
: count bigint
| 6
SELECT count(*) FROM t WHERE id <= 1e30;
: count bigint
| 6
SELECT id FROM t WHERE id = 1.5;
: id smallint
SELECT id FROM t WHERE id = 1.0;
: id smallint
| 1
SELECT id FROM t WHERE id > -0.5 AND id <= 1.5;
: id smallint
| 0
| 1
SELECT id FROM t WHERE id >= -1.5::float8 AND id < 0.5::float8;
: id smallint
| -1
| 0
SELECT count(*) FROM t WHERE id < 'NaN'::float8;
: count bigint
| 6
SELECT id FROM t WHERE id = '65536';
! 22003
SELECT min(id), max(id) FROM t WHERE id BETWEEN -5 AND 5;
: min smallint | max smallint
| -1 | 2
SELECT id + 1::smallint FROM t WHERE id > 2;
! 22003
@ [null]
SELECT id FROM t WHERE id = $1;
: id smallint

CREATE TABLE pair (a int, b text, PRIMARY KEY (a, b));
= CREATE TABLE
INSERT INTO pair VALUES (1, ''), (1, 'a'), (1, 'ab'), (2, 'a'), (2, 'b'), (3, 'a_');
= INSERT 0 6
SELECT * FROM pair WHERE a = 1 AND b > 'a';
: a integer | b text
| 1 | ab
SELECT * FROM pair WHERE a > 1 AND b = 'a';
: a integer | b text
| 2 | a
SELECT * FROM pair WHERE a <= 2 ORDER BY a DESC, b DESC LIMIT 2;
: a integer | b text
| 2 | b
| 2 | a
SELECT * FROM pair ORDER BY a, b DESC LIMIT 2;
: a integer | b text
| 1 | ab
| 1 | a
SELECT * FROM pair WHERE a IN (2, 1) ORDER BY b DESC, a LIMIT 3;
: a integer | b text
| 2 | b
| 1 | ab
| 1 | a
SELECT * FROM pair WHERE (a, b) > (1, 'a') ORDER BY a, b LIMIT 2;
: a integer | b text
| 1 | ab
| 2 | a
SELECT * FROM pair WHERE (a, b) <= (2, 'a') ORDER BY a DESC, b DESC LIMIT 2;
: a integer | b text
| 2 | a
| 1 | ab
SELECT * FROM pair WHERE (b, a) > ('a_', 1);
: a integer | b text
| 1 | ab
| 2 | b
| 3 | a_
SELECT * FROM pair WHERE (a, b) >= (2, NULL);
: a integer | b text
| 3 | a_
SELECT * FROM pair WHERE a IN (1, 2) AND b IN ('', 'b');
: a integer | b text
| 1 | ""
| 2 | b

CREATE TABLE word (w varchar(3) PRIMARY KEY);
= CREATE TABLE
INSERT INTO word VALUES (''), ('a'), ('a%'), ('ab'), ('abc'), ('aé'), ('b');
= INSERT 0 7
SELECT w FROM word WHERE w LIKE 'a_';
: w character varying
| a%
| ab
| aé
SELECT w FROM word WHERE w LIKE 'ab%';
: w character varying
| ab
| abc
SELECT w FROM word WHERE w LIKE 'a\%%';
: w character varying
| a%
SELECT w FROM word WHERE w = 'abcd';
: w character varying
SELECT w FROM word WHERE w >= 'abcd';
: w character varying
| aé
| b
SELECT w FROM word WHERE w <= '';
: w character varying
| ""

CREATE TABLE moment (at timestamp PRIMARY KEY, day date UNIQUE);
= CREATE TABLE
INSERT INTO moment VALUES ('1969-12-31 23:59:59.999999', '1969-12-31'), ('2020-01-01', '2020-01-01'),
  ('2020-01-01 12:00', '2020-01-02');
= INSERT 0 3
SELECT at FROM moment WHERE at <= date '2020-01-01';
: at timestamp without time zone
| 1969-12-31 23:59:59.999999
| 2020-01-01 00:00:00
SELECT at FROM moment WHERE at = timestamptz '2020-01-01 14:00+02';
: at timestamp without time zone
| 2020-01-01 12:00:00
SELECT day FROM moment WHERE day >= timestamp '2020-01-01 00:00:01';
: day date
| 2020-01-02
SELECT day FROM moment WHERE day = timestamp '2020-01-01 12:00';
: day date
SELECT count(*) FROM moment WHERE at < 'infinity' AND day > '-infinity';
: count bigint
| 3
