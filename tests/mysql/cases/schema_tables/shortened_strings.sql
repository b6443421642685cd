-- A narrower column of the same kind cuts its strings, and even a lost space is a fault. Other changes convert them.
CREATE TABLE s (c char(6), v varchar(6), l varchar(300), b binary(6), vb varbinary(6), t text, e varchar(6) CHARSET latin1);
= 0
INSERT INTO s VALUES ('äbcde', 'äbcde', repeat('x', 200), 'ab', 'abcde', repeat('ä', 200), 'äbcde');
= 1
ALTER TABLE s MODIFY c char(3);
! 1265
ALTER TABLE s MODIFY c varchar(3);
! 1406
ALTER TABLE s MODIFY v varchar(3);
! 1265
ALTER TABLE s MODIFY v char(3);
! 1406
ALTER TABLE s MODIFY v varchar(3) COLLATE utf8mb4_bin;
! 1406
ALTER TABLE s MODIFY l varchar(64);
! 1265
ALTER TABLE s MODIFY l varchar(63);
! 1406
ALTER TABLE s MODIFY b binary(3);
! 1265
ALTER TABLE s MODIFY vb varbinary(3);
! 1265
ALTER TABLE s MODIFY vb binary(3);
! 1406
ALTER TABLE s MODIFY t tinytext;
! 1406
ALTER TABLE s MODIFY t varchar(3);
! 1406
ALTER TABLE s MODIFY e varchar(3) CHARSET latin1;
! 1265
ALTER TABLE s MODIFY e varchar(3);
! 1406
UPDATE s SET c = 'ab    ', v = 'ab    ', l = 'ab    ', t = rpad('ab', 300, ' ');
= 1
ALTER TABLE s MODIFY v varchar(3);
! 1265
ALTER TABLE s MODIFY t tinytext;
! 1406
DELETE FROM s;
= 1
ALTER TABLE s MODIFY c char(5);
= 0
INSERT INTO s VALUES ('ab  ', 'äbcde', 'ab    ', 'ab', 'abcde', repeat('ä', 200), 'äbcde');
= 1
SET sql_mode = '';
= 0
ALTER TABLE s MODIFY c char(3), MODIFY v varchar(3), MODIFY l varchar(3), MODIFY b binary(3), MODIFY vb varbinary(3), MODIFY t tinytext, MODIFY e varchar(3) CHARSET latin1;
= 0
SELECT c, v, l, hex(b), hex(vb), length(t), e FROM s;
: c text | v text | l text | hex(b) text | hex(vb) text | length(t) integer | e text
| ab | äbc | "ab " | 616200 | 616263 | 255 | äbc
~ : c text | v text | l text | hex(b) text | hex(vb) text | length(t) integer | e text
~ | ab | äbc | "ab " | 616200 | 616263 | 254 | äbc
