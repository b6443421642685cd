-- A scalar subquery has the name of its column.

CREATE TABLE b AS SELECT 1 AS x;
= SELECT 1
SELECT (TABLE b), (SELECT b.* FROM b)::text, (SELECT (TABLE b)), (SELECT 1)::text, (TABLE b) + 1, (TABLE b UNION SELECT 1);
: x integer | x text | x integer | ?column? text | ?column? integer | x integer
| 1 | 1 | 1 | 1 | 2 | 1
CREATE VIEW v AS SELECT (TABLE b);
= CREATE VIEW
SELECT x FROM v;
: x integer
| 1
