-- int2vector and oidvector as columns and keys.

CREATE TABLE v (o oidvector PRIMARY KEY, i int2vector UNIQUE DEFAULT '7 7');
= CREATE TABLE
INSERT INTO v VALUES ('9', '9'), ('10', '10'), ('1 2', '1 2'), ('', ''), ('4294967295', '-3 1');
= INSERT 0 5
INSERT INTO v VALUES (' 1  2');
! 23505
INSERT INTO v VALUES ('3 3 3') RETURNING *;
: o oidvector | i int2vector
| 3 3 3 | 7 7
= INSERT 0 1
SELECT o FROM v ORDER BY o;
: o oidvector
| ""
| 9
| 10
| 4294967295
| 1 2
| 3 3 3
SELECT i FROM v ORDER BY i;
: i int2vector
| ""
| -3 1
| 1 2
| 7 7
| 9
| 10
SELECT o FROM v WHERE o > '9' ORDER BY o DESC;
: o oidvector
| 3 3 3
| 1 2
| 4294967295
| 10
SELECT i FROM v WHERE i < '9' ORDER BY i;
: i int2vector
| ""
| -3 1
| 1 2
| 7 7
SELECT o[0], i[1], 2 = ANY (i), o::text, i::int[], to_json(o), to_jsonb(i), array_length(i, 1) FROM v WHERE o = '1 2';
: o oid | i smallint | ?column? boolean | o text | i integer[] | to_json json | to_jsonb jsonb | array_length integer
| 1 | 2 | t | 1 2 | [0:1]={1,2} | ["1","2"] | [1, 2] | 2
UPDATE v SET i = '10' WHERE o = '9';
! 23505
CREATE TABLE copied AS SELECT indkey, indoption FROM pg_index WHERE indrelid = 'v'::regclass;
= SELECT 2
SELECT * FROM copied ORDER BY 1;
: indkey int2vector | indoption int2vector
| 1 | 0
| 2 | 0
