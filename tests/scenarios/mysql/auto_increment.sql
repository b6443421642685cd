-- An explicit value moves the counter, even after a rollback
create table u(id int auto_increment primary key) ;; insert into u values (100) ;; begin ;; insert into u values (200) ;; rollback ;; b> insert into u values (null) ;; select id from u order by id
-- So does an update
create table u(id int auto_increment primary key) ;; insert into u values (null) ;; update u set id = 50 ;; insert into u values (null) ;; select id from u order by id
-- A column that becomes auto-increment continues after its values
create table u(id int primary key) ;; insert into u values (5), (70) ;; alter table u modify id int auto_increment ;; insert into u values (null) ;; select id from u order by id
-- An insert from a query takes values in doubling intervals
create table s(n int) ;; insert into s values (1), (2), (3), (4), (5) ;; create table u(id int auto_increment primary key, n int) ;; insert into u(n) select n from s order by n ;; b> insert into u(n) values (6) ;; insert into u(n) select n from s where n < 3 order by n ;; insert into u(n) values (7) ;; select id, n from u order by id
-- A list of rows takes a value for each, even for those that have their own
create table u(id int auto_increment primary key, n int) auto_increment = 101 ;; insert into u values (1, 1), (null, 2), (5, 3), (null, 4) ;; insert into u(n) values (5) ;; insert into u values (null, 6), (200, 7), (null, 8), (0, 9) ;; insert into u(n) values (10) ;; insert into u values (null, 11), (206, 12), (null, 13), (null, 14) ;; insert into u(n) values (15) ;; select id, n from u order by id
-- The value of a skipped row goes to the next one
create table u(id int auto_increment primary key, n int unique) ;; insert into u(n) values (1) ;; insert ignore into u(n) values (1), (2), (1), (3) ;; select last_insert_id() ;; insert into u(n) values (4) ;; insert ignore into u(n) values (4) ;; insert ignore into u(n) select n + 2 from u order by n ;; insert into u(n) values (9) ;; select id, n from u order by id
-- So does that of a row that becomes an update
create table u(id int auto_increment primary key, n int unique, hits int default 0) ;; insert into u(n) values (1) ;; insert into u(n) values (1), (2), (2), (3) on duplicate key update hits = hits + 1 ;; select last_insert_id() ;; replace into u(n) values (1), (4) ;; insert into u(n) values (5) ;; select id, n, hits from u order by id
-- A failed list has used up all its values
create table u(id int auto_increment primary key, n int unique) ;; insert into u(n) values (1), (1), (2), (3) ;; insert into u(n) values (4) ;; select id from u
-- A list keeps its values while it waits
create table u(id int auto_increment primary key, n int unique) ;; begin ;; insert into u(n) values (2) ;; b> insert into u(n) values (1), (2), (3) ;; c> insert into u(n) values (9) ;; rollback ;; ? b> select id, n from u order by id
-- A trigger's inserts have their own intervals
create table u(id int auto_increment primary key, n int unique) ;; create table log(id int auto_increment primary key, of_id int) ;; create trigger a after insert on u for each row insert into log(of_id) values (new.id) ;; insert ignore into u(n) values (1), (1), (2) ;; insert into u(n) values (3) ;; select id, of_id from log order by id
-- A row that is not written leaves the counter
create table t(id int auto_increment primary key, u int unique, n int not null default 0, check (n >= 0)) ;; insert into t(u) values (1) ;; insert into t(id,u) values (100,1) ;; insert into t(u) values (2) ;; insert ignore into t(id,u) values (200,1) ;; insert into t(u) values (3) ;; insert into t(id,u) values (300,1) on duplicate key update n = 1 ;; insert into t(u) values (4) ;; insert into t(u,n) values (5,-1) ;; insert into t(u) values (6) ;; insert ignore into t(u,n) values (7,-1) ;; insert into t(u) values (8) ;; insert into t(u,n) values (9,null) ;; insert into t(u) values (10) ;; insert into t(u) values (10) ;; insert into t(u) values (11) ;; insert into t(id,u,n) values (400,12,-1) ;; insert into t(u) values (13) ;; update t set id = 500, u = 1 where u = 2 ;; insert into t(u) values (14) ;; insert into t(id,u) values (600,15),(700,1) ;; insert into t(u) values (16) ;; insert ignore into t(id,u) values (800,1),(null,17) ;; insert into t(u) values (18) ;; select id,u from t
-- A temporary table keeps its counter when its creation is rolled back
begin ;; create temporary table t(id int auto_increment primary key) ;; insert into t values (null),(null) ;; rollback ;; insert into t values (null) ;; select * from t ;; begin ;; savepoint s ;; create temporary table u(id int auto_increment primary key) ;; insert into u values (7) ;; rollback to s ;; insert into u values (null) ;; rollback ;; insert into u values (null) ;; select * from u
