-- Check constraints.
CREATE TABLE t (a int CHECK (a>0), b varchar(9), c int, CONSTRAINT lax CHECK (c < 10) NOT ENFORCED, CHECK (b <> _utf8mb4'no'), CONSTRAINT pair CHECK (`a` <= c));
= 0
SHOW CREATE TABLE t;
: Table text | Create Table text
| t | "CREATE TABLE `t` (\n  `a` int DEFAULT NULL,\n  `b` varchar(9) DEFAULT NULL,\n  `c` int DEFAULT NULL,\n  CONSTRAINT `lax` CHECK ((`c` < 10)) /*!80016 NOT ENFORCED */,\n  CONSTRAINT `pair` CHECK ((`a` <= `c`)),\n  CONSTRAINT `t_chk_1` CHECK ((`a` > 0)),\n  CONSTRAINT `t_chk_2` CHECK ((`b` <> _utf8mb4'no'))\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
INSERT INTO t VALUES (0, 'a', 1);
! 3819
INSERT INTO t VALUES (1, 'NO', 1);
! 3819
INSERT INTO t VALUES (2, 'a', 1);
! 3819
INSERT INTO t VALUES (1, NULL, 20);
= 1
ALTER TABLE t ALTER CHECK lax ENFORCED;
! 3819
ALTER TABLE t ADD CHECK (c < 20);
! 3819
ALTER TABLE t ADD CHECK (c BETWEEN 1 AND 20);
= 0
ALTER TABLE t ADD CONSTRAINT pair CHECK (a > 0);
! 3822
ALTER TABLE t ADD CHECK (nothing > 0);
! 1054
ALTER TABLE t DROP COLUMN a;
! 3959
ALTER TABLE t DROP CHECK nothing;
! 3821
ALTER TABLE t DROP CONSTRAINT nothing;
! 3940
ALTER TABLE t DROP CONSTRAINT pair, DROP COLUMN a, DROP b;
= 0
ALTER TABLE t MODIFY c bigint;
= 0
INSERT INTO t VALUES (21);
! 3819
RENAME TABLE t TO u;
= 0
SHOW CREATE TABLE u;
: Table text | Create Table text
| u | "CREATE TABLE `u` (\n  `c` bigint DEFAULT NULL,\n  CONSTRAINT `lax` CHECK ((`c` < 10)) /*!80016 NOT ENFORCED */,\n  CONSTRAINT `u_chk_3` CHECK ((`c` between 1 and 20))\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
SELECT constraint_name, constraint_type, enforced, check_clause FROM information_schema.table_constraints JOIN information_schema.check_constraints USING (constraint_schema, constraint_name) WHERE constraint_schema = database() ORDER BY 1;
: CONSTRAINT_NAME text | CONSTRAINT_TYPE text | ENFORCED text | CHECK_CLAUSE text
| lax | CHECK | NO | (`c` < 10)
| u_chk_3 | CHECK | YES | (`c` between 1 and 20)
CREATE TABLE v LIKE u;
= 0
SHOW CREATE TABLE v;
: Table text | Create Table text
| v | "CREATE TABLE `v` (\n  `c` bigint DEFAULT NULL,\n  CONSTRAINT `v_chk_1` CHECK ((`c` < 10)) /*!80016 NOT ENFORCED */,\n  CONSTRAINT `v_chk_2` CHECK ((`c` between 1 and 20))\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
CREATE TABLE x (a int, CONSTRAINT lax CHECK (a > 0));
! 3822
CREATE TABLE x (a int AUTO_INCREMENT KEY CHECK (a > 0));
! 3818
CREATE TABLE x (a int CHECK (a > rand()));
! 3814
