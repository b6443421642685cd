-- A BEFORE trigger overrides ON UPDATE CURRENT_TIMESTAMP
create table t(id int primary key, views int, seen int default 0, at timestamp default '2020-01-01' on update current_timestamp) ;; insert into t(id, views) values (1,0) ;; create trigger g before update on t for each row set new.at = old.at ;; update t set views = 1 ;; insert into t(id) values (1) on duplicate key update views = 2 ;; select views, at from t
-- It sees the new time
create table t(id int primary key, views int, seen int default 0, at timestamp default '2020-01-01' on update current_timestamp) ;; insert into t(id, views) values (1,0) ;; create trigger g before update on t for each row set new.seen = new.at > old.at ;; update t set views = 1 ;; select seen, at > '2021-01-01' from t
-- A row that only a trigger changes keeps its time
create table t(id int primary key, views int, seen int default 0, at timestamp default '2020-01-01' on update current_timestamp) ;; insert into t(id, views) values (1,0) ;; create trigger g before update on t for each row set new.seen = 5 ;; update t set views = 0 ;; select seen, at from t
-- A row whose change a trigger takes back gets the new time
create table t(id int primary key, views int, seen int default 0, at timestamp default '2020-01-01' on update current_timestamp) ;; insert into t(id, views) values (1,0) ;; create trigger g before update on t for each row set new.views = old.views ;; update t set views = 1 ;; select views, at > '2021-01-01' from t

-- A function in VALUES sees the rows so far
create table inv(no int, who char(1)) ;; create table q(w char(1) primary key) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int reads sql data return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv(no) values (next_no()), (7), (next_no() + (select count(*) from q)), (next_no()) ;; select no from inv order by 1
-- So does one that claims to be deterministic
create table inv(no int) ;; create function next_no() returns int deterministic return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv values (next_no()), (next_no()) ;; select no from inv order by 1
-- It sees the effects of triggers too
create table c(n int) ;; insert into c values (0) ;; create table t(id int auto_increment primary key, n int) ;; create function cur() returns int reads sql data return (select n from c) ;; create trigger g after insert on t for each row update c set n = n + 1 ;; insert into t(n) values (cur()), (cur()), (cur()) ;; replace into t(n) values (cur()), (cur()) ;; select n from t order by 1
-- The calls of a row run in the order of the list
create table c(n int) ;; insert into c values (0) ;; create table t(id int auto_increment primary key, n int) ;; create function cur() returns int reads sql data return (select n from c) ;; create table u(a int, b int) ;; create function bump() returns int modifies sql data begin update c set n = n + 1; return cur(); end ;; insert into u(b, a) values (bump(), bump()), (bump(), bump()) ;; select * from u order by 1
-- A function in INSERT ... SELECT sees the rows so far
create table inv(no int, who char(1)) ;; create table q(w char(1) primary key) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int reads sql data return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv select next_no(), w from q ;; select * from inv order by 1
-- The same with a sort and a limit
create table inv(no int, who char(1)) ;; create table q(w char(1) primary key) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int reads sql data return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv select next_no(), w from q order by concat(w) desc limit 2 ;; select * from inv order by 1
-- The same with a join
create table inv(no int, who char(1)) ;; create table q(w char(1) primary key) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int reads sql data return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv select next_no(), 'x' from q a join q b using (w) ;; select * from inv order by 1
-- The same in its condition
create table inv(no int, who char(1)) ;; create table q(w char(1) primary key) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int reads sql data return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv select 1, w from q where next_no() < 2 ;; select * from inv order by 1
-- The same with a limit beside the condition
create table inv(no int, who char(1)) ;; create table q(w char(1) primary key) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int reads sql data return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv select next_no(), w from q where next_no() < 9 and w > 'a' limit 1 ;; select * from inv order by 1
-- It does not if the query reads the target
create table inv(no int, who char(1)) ;; create table q(w char(1) primary key) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int reads sql data return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv values (1, 'a'), (2, 'b') ;; insert into inv select next_no(), who from inv ;; select * from inv order by 1, 2
-- Nor if the query has groups
create table inv(no int, who char(1)) ;; create table q(w char(1) primary key) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int reads sql data return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv select next_no(), concat(w) from q group by concat(w) ;; select * from inv order by 1, 2
-- Nor in UNION ALL
create table inv(no int, who char(1)) ;; create table q(w char(1) primary key) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int reads sql data return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv select next_no(), 'x' union all select next_no(), 'y' ;; select * from inv order by 1, 2
-- A function in SET sees the rows so far
create table inv(no int, who char(1)) ;; create table q(w char(1) primary key) ;; insert into q values ('a'),('b'),('c') ;; create function next_no() returns int reads sql data return (select coalesce(max(no), 0) + 1 from inv) ;; insert into inv select 0, w from q ;; update inv set no = next_no() order by who desc ;; select * from inv order by 1 ;; update inv set no = next_no() + (select count(*) from q) order by who ;; select * from inv order by 1
-- It sees the effects of triggers
create table c(n int) ;; insert into c values (0) ;; create table t(id int auto_increment primary key, n int) ;; create function cur() returns int reads sql data return (select n from c) ;; insert into t(n) values (9), (9), (9) ;; create trigger g after update on t for each row update c set n = n + 1 ;; update t set n = cur() ;; select n from t order by id
-- The same in an update with a join
create table c(n int) ;; insert into c values (0) ;; create table t(id int auto_increment primary key, n int) ;; create function cur() returns int reads sql data return (select n from c) ;; insert into t(n) values (9), (9), (9) ;; create table s as select id, id * 10 m from t ;; create trigger g after update on t for each row update c set n = n + 1 ;; update t straight_join s using (id) set t.n = cur() + s.m ;; select n from t order by id
-- A function in the condition of a DELETE keeps the last row
create table admins(name char(1) primary key, is_on int default 1) ;; insert into admins(name) values ('a'),('b'),('c') ;; create function is_spare(x char(1)) returns int reads sql data return exists (select 1 from admins where name <> x and is_on) ;; delete from admins where is_spare(name) ;; select name from admins
-- The same in an UPDATE
create table admins(name char(1) primary key, is_on int default 1) ;; insert into admins(name) values ('a'),('b'),('c') ;; create function is_spare(x char(1)) returns int reads sql data return exists (select 1 from admins where name <> x and is_on) ;; update admins set is_on = 0 where is_spare(name) and name > '' ;; select * from admins order by 1
-- The same with a limit
create table admins(name char(1) primary key, is_on int default 1) ;; insert into admins(name) values ('a'),('b'),('c') ;; create function is_spare(x char(1)) returns int reads sql data return exists (select 1 from admins where name <> x and is_on) ;; delete from admins where is_spare(name) limit 1 ;; select name from admins order by 1 ;; delete from admins where is_spare(name) limit 5 ;; select name from admins
-- The same in the order of the key
create table admins(name char(1) primary key, is_on int default 1) ;; insert into admins(name) values ('a'),('b'),('c') ;; create function is_spare(x char(1)) returns int reads sql data return exists (select 1 from admins where name <> x and is_on) ;; delete from admins where is_spare(name) order by name desc limit 5 ;; select name from admins
-- A sort tests all rows first
create table admins(name char(1) primary key, is_on int default 1) ;; insert into admins(name) values ('a'),('b'),('c') ;; create function is_spare(x char(1)) returns int reads sql data return exists (select 1 from admins where name <> x and is_on) ;; delete from admins where is_spare(name) order by concat(name) ;; select name from admins
-- So does an update with an order
create table admins(name char(1) primary key, is_on int default 1) ;; insert into admins(name) values ('a'),('b'),('c') ;; create function is_spare(x char(1)) returns int reads sql data return exists (select 1 from admins where name <> x and is_on) ;; update admins set is_on = 0 where is_spare(name) order by name ;; select * from admins order by 1
-- So does an update of the key
create table admins(name char(1) primary key, is_on int default 1) ;; insert into admins(name) values ('a'),('b'),('c') ;; create function is_spare(x char(1)) returns int reads sql data return exists (select 1 from admins where name <> x and is_on) ;; update admins set is_on = 0, name = upper(name) where is_spare(name) ;; select * from admins order by 1
-- A variable that a trigger sets reaches the next row
create table c(n int) ;; insert into c values (0) ;; create table t(id int auto_increment primary key, n int) ;; create function cur() returns int reads sql data return (select n from c) ;; set @n = 0 ;; create trigger g before insert on t for each row set @n = @n + 10 ;; insert into t(n) values (@n := @n + 1), (@n := @n + 1), (@n + cur()) ;; select n from t order by id ;; create trigger h before update on t for each row set @n = @n + 100 ;; update t set n = (@n := @n + 1) ;; select n from t order by id
-- A statement that fails leaves nothing of its functions' work
create table c(n int) ;; insert into c values (0) ;; create table t(id int auto_increment primary key, n int) ;; create function cur() returns int reads sql data return (select n from c) ;; create function bump() returns int modifies sql data begin update c set n = n + 1; return 1; end ;; begin ;; insert into t(id) values (bump()), (bump()) ;; insert ignore into t(id) values (bump()), (bump()) ;; commit ;; select * from c
