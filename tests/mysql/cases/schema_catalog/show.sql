-- SHOW with LIKE and WHERE.
CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, name varchar(9) NOT NULL DEFAULT '' COMMENT 'who', nick text, UNIQUE (name), KEY (nick(3), id));
= 0
SHOW COLUMNS FROM t;
: Field text | Type text | Null text | Key text | Default text | Extra text
| id | int | NO | PRI | NULL | auto_increment
| name | varchar(9) | NO | UNI | "" | ""
| nick | text | YES | MUL | NULL | ""
SHOW FULL FIELDS IN t LIKE 'N%';
: Field text | Type text | Collation text | Null text | Key text | Default text | Extra text | Privileges text | Comment text
| name | varchar(9) | utf8mb4_0900_ai_ci | NO | UNI | "" | "" | select,insert,update,references | who
| nick | text | utf8mb4_0900_ai_ci | YES | MUL | NULL | "" | select,insert,update,references | ""
SHOW COLUMNS FROM t WHERE `Null` = 'no' AND `Key` <> 'PRI';
: Field text | Type text | Null text | Key text | Default text | Extra text
| name | varchar(9) | NO | UNI | "" | ""
DESC t name;
: Field text | Type text | Null text | Key text | Default text | Extra text
| name | varchar(9) | NO | UNI | "" | ""
EXPLAIN t 'ni%';
: Field text | Type text | Null text | Key text | Default text | Extra text
| nick | text | YES | MUL | NULL | ""
DESCRIBE nothing;
! 1146
SHOW INDEX FROM nothing;
! 1146
SHOW CREATE TABLE nothing;
! 1146
SHOW TABLES FROM no_such_database;
! 1049
SHOW CREATE DATABASE no_such_database;
! 1049
SHOW DATABASES LIKE 'information\_schema';
: Database (information\_schema) text
| information_schema
SHOW CHARACTER SET LIKE 'utf8%';
: Charset text | Description text | Default collation text | Maxlen integer
| utf8mb3 | UTF-8 Unicode | utf8mb3_general_ci | 3
| utf8mb4 | UTF-8 Unicode | utf8mb4_0900_ai_ci | 4
SHOW COLLATION WHERE Charset = 'utf8mb4' AND `Default` = 'Yes';
: Collation text | Charset text | Id integer | Default text | Compiled text | Sortlen integer | Pad_attribute text
| utf8mb4_0900_ai_ci | utf8mb4 | 255 | Yes | Yes | 0 | NO PAD
SHOW TABLES FROM information_schema LIKE 'SCHEMATA';
: Tables_in_information_schema (SCHEMATA) text
| SCHEMATA
SELECT ENGINE, SUPPORT FROM INFORMATION_SCHEMA.Engines WHERE engine = 'innodb';
: ENGINE text | SUPPORT text
| InnoDB | DEFAULT
SELECT * FROM information_schema.nothing;
! 1109
CREATE TABLE information_schema.t (a int);
! 1044
SELECT count(*) FROM information_schema.triggers WHERE trigger_schema = database();
: count(*) integer
| 0
SELECT auto_increment IS NULL OR auto_increment = 1 AS is_first FROM information_schema.tables WHERE table_schema = database();
: is_first integer
| 1
