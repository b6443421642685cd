-- The accounts in the database mysql, and their privileges in information_schema.
CREATE TABLE t (a int PRIMARY KEY);
= 0
CREATE FUNCTION f() RETURNS int DETERMINISTIC RETURN 1;
= 0
CREATE ROLE c_reader, c_inner;
= 0
CREATE USER c_ann IDENTIFIED WITH caching_sha2_password REQUIRE NONE WITH MAX_QUERIES_PER_HOUR 0 MAX_USER_CONNECTIONS 3 PASSWORD EXPIRE DEFAULT ACCOUNT UNLOCK PASSWORD HISTORY DEFAULT;
= 0
CREATE USER c_bob@localhost IDENTIFIED BY 'secret' ACCOUNT LOCK;
= 0
GRANT c_inner TO c_reader;
= 0
GRANT c_reader TO c_ann WITH ADMIN OPTION;
= 0
SET DEFAULT ROLE c_reader TO c_ann;
= 0
GRANT PROCESS, REPLICATION CLIENT, CREATE USER ON *.* TO c_ann;
= 0
GRANT SELECT, CREATE VIEW ON `my\_shop`.* TO c_ann WITH GRANT OPTION;
= 0
GRANT DELETE, SHOW VIEW ON t TO c_bob@localhost WITH GRANT OPTION;
= 0
GRANT SELECT ON mysql.user TO c_reader;
= 0
GRANT EXECUTE, ALTER ROUTINE ON FUNCTION f TO c_reader;
= 0
SELECT user, HOST, Select_priv, Process_priv, Repl_client_priv, Create_user_priv, Grant_priv, max_user_connections, plugin, authentication_string <> '', account_locked FROM mysql.user WHERE user LIKE 'c\_%' ORDER BY 1;
: user text | HOST text | Select_priv text | Process_priv text | Repl_client_priv text | Create_user_priv text | Grant_priv text | max_user_connections integer | plugin text | authentication_string <> '' integer | account_locked text
| c_ann | % | N | Y | Y | Y | N | 3 | caching_sha2_password | 0 | N
| c_bob | localhost | N | N | N | N | N | 0 | caching_sha2_password | 1 | Y
| c_inner | % | N | N | N | N | N | 0 | caching_sha2_password | 0 | Y
| c_reader | % | N | N | N | N | N | 0 | caching_sha2_password | 0 | Y
SELECT count(*) FROM mysql.user WHERE user = 'C_ANN';
: count(*) integer
| 0
SELECT count(*) FROM mysql.user WHERE user = 'c_bob' AND host = 'LOCALHOST' AND account_locked = 'y';
: count(*) integer
| 1
SELECT * FROM mysql.db WHERE user = 'c_ann';
: Host text | Db text | User text | Select_priv text | Insert_priv text | Update_priv text | Delete_priv text | Create_priv text | Drop_priv text | Grant_priv text | References_priv text | Index_priv text | Alter_priv text | Create_tmp_table_priv text | Lock_tables_priv text | Create_view_priv text | Show_view_priv text | Create_routine_priv text | Alter_routine_priv text | Execute_priv text | Event_priv text | Trigger_priv text
| % | my\_shop | c_ann | Y | N | N | N | N | N | Y | N | N | N | N | N | Y | N | N | N | N | N | N
SELECT Host, Db, User, Table_name, Table_priv, Column_priv FROM mysql.tables_priv WHERE user LIKE 'c\_%' ORDER BY User;
: Host text | Db text | User text | Table_name text | Table_priv text | Column_priv text
| localhost | cases | c_bob | t | Delete,Grant,Show view | ""
| % | mysql | c_reader | user | Select | ""
SELECT Host, Db, User, Routine_name, Routine_type, Proc_priv FROM mysql.procs_priv WHERE user LIKE 'c\_%';
: Host text | Db text | User text | Routine_name text | Routine_type text | Proc_priv text
| % | cases | c_reader | f | FUNCTION | Execute,Alter Routine
SELECT * FROM mysql.role_edges WHERE from_user LIKE 'c\_%' ORDER BY from_user;
: FROM_HOST text | FROM_USER text | TO_HOST text | TO_USER text | WITH_ADMIN_OPTION text
| % | c_inner | % | c_reader | N
| % | c_reader | % | c_ann | Y
SELECT * FROM mysql.default_roles WHERE user LIKE 'c\_%';
: HOST text | USER text | DEFAULT_ROLE_HOST text | DEFAULT_ROLE_USER text
| % | c_ann | % | c_reader
SELECT * FROM mysql.global_grants WHERE user LIKE 'c\_%';
: USER text | HOST text | PRIV text | WITH_GRANT_OPTION text
SELECT column_type FROM information_schema.columns WHERE table_schema = 'mysql' AND column_name = 'Table_priv';
: COLUMN_TYPE text
| set('Select','Insert','Update','Delete','Create','Drop','Grant','References','Index','Alter','Create View','Show view','Trigger')
SELECT * FROM information_schema.user_privileges WHERE grantee LIKE '''c\_%' ORDER BY 1, 3;
: GRANTEE text | TABLE_CATALOG text | PRIVILEGE_TYPE text | IS_GRANTABLE text
| 'c_ann'@'%' | def | CREATE USER | NO
| 'c_ann'@'%' | def | PROCESS | NO
| 'c_ann'@'%' | def | REPLICATION CLIENT | NO
| 'c_bob'@'localhost' | def | USAGE | NO
| 'c_inner'@'%' | def | USAGE | NO
| 'c_reader'@'%' | def | USAGE | NO
SELECT * FROM information_schema.schema_privileges WHERE grantee LIKE '''c\_%' ORDER BY 4;
: GRANTEE text | TABLE_CATALOG text | TABLE_SCHEMA text | PRIVILEGE_TYPE text | IS_GRANTABLE text
| 'c_ann'@'%' | def | my\_shop | CREATE VIEW | YES
| 'c_ann'@'%' | def | my\_shop | SELECT | YES
SELECT * FROM information_schema.table_privileges WHERE grantee LIKE '''c\_%' ORDER BY 1, 5;
: GRANTEE text | TABLE_CATALOG text | TABLE_SCHEMA text | TABLE_NAME text | PRIVILEGE_TYPE text | IS_GRANTABLE text
| 'c_bob'@'localhost' | def | cases | t | DELETE | YES
| 'c_bob'@'localhost' | def | cases | t | SHOW VIEW | YES
| 'c_reader'@'%' | def | mysql | user | SELECT | NO
SELECT user, host FROM information_schema.user_attributes WHERE user LIKE 'c\_%' ORDER BY 1;
: USER text | HOST text
| c_ann | %
| c_bob | localhost
| c_inner | %
| c_reader | %
-- Until this, MySQL also prints the limits that a statement has set to 0.
FLUSH PRIVILEGES;
= 0
SHOW CREATE USER c_ann;
: CREATE USER for c_ann@% text
| CREATE USER `c_ann`@`%` IDENTIFIED WITH 'caching_sha2_password' DEFAULT ROLE `c_reader`@`%` REQUIRE NONE WITH MAX_USER_CONNECTIONS 3 PASSWORD EXPIRE DEFAULT ACCOUNT UNLOCK PASSWORD HISTORY DEFAULT PASSWORD REUSE INTERVAL DEFAULT PASSWORD REQUIRE CURRENT DEFAULT
ALTER USER c_ann WITH MAX_USER_CONNECTIONS 0;
= 0
FLUSH PRIVILEGES;
= 0
SHOW CREATE USER c_ann;
: CREATE USER for c_ann@% text
| CREATE USER `c_ann`@`%` IDENTIFIED WITH 'caching_sha2_password' DEFAULT ROLE `c_reader`@`%` REQUIRE NONE PASSWORD EXPIRE DEFAULT ACCOUNT UNLOCK PASSWORD HISTORY DEFAULT PASSWORD REUSE INTERVAL DEFAULT PASSWORD REQUIRE CURRENT DEFAULT
SHOW CREATE USER c_nobody;
! 1396
ALTER USER c_ann WITH;
! 1064
TABLE mysql.nothing;
! 1146
TABLE mysql.USER;
! 1146
CHECK TABLE mysql.user;
: Table text | Op text | Msg_type text | Msg_text text
| mysql.user | check | status | OK
USE mysql;
= 0
SELECT count(*) FROM user WHERE User LIKE 'c\_%';
: count(*) integer
| 4
SHOW TABLES LIKE '%\_priv';
: Tables_in_mysql (%\_priv) text
| columns_priv
| procs_priv
| proxies_priv
| tables_priv
USE cases;
= 0
CREATE VIEW v AS SELECT User FROM mysql.user WHERE User LIKE 'c\_%';
= 0
SELECT * FROM v ORDER BY 1;
: User text
| c_ann
| c_bob
| c_inner
| c_reader
SELECT * FROM information_schema.view_table_usage WHERE view_schema = 'cases';
: VIEW_CATALOG text | VIEW_SCHEMA text | VIEW_NAME text | TABLE_CATALOG text | TABLE_SCHEMA text | TABLE_NAME text
| def | cases | v | def | mysql | user
DROP USER c_ann, c_bob@localhost, c_reader, c_inner;
= 0
SELECT * FROM v;
: User text
