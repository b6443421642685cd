-- POSIX classes know all letters
create table u(name varchar(20)) ;; insert into u values ('José Müller!') ;; update u set name = regexp_replace(name, '[^[:alpha:] ]', '') ;; select name from u
-- A generated column reads a TIMESTAMP in the session's zone
set time_zone = '+09:00' ;; create table o(at timestamp, day date as (date(at)) stored) ;; insert into o(at) values ('2024-01-01 03:00') ;; select day, date(at) from o
-- A MyISAM table's foreign key is ignored
create table p(id int primary key) engine = MyISAM ;; create table c(p int, foreign key (p) references p(id) on delete cascade) engine = MyISAM ;; insert into p values (1) ;; insert into c values (1) ;; replace into p values (1) ;; select count(*) from c
-- A user variable keeps its collation
create table t(token varchar(9) collate utf8mb4_bin) ;; insert into t values ('abc') ;; select token into @t from t ;; select @t = 'ABC'
-- Turkish letters change their case
select upper('i' collate utf8mb4_turkish_ci), lower('I' collate utf8mb4_turkish_ci)
-- A recursive UNION follows the collation
with recursive r(s) as (select cast('a' as char(5)) union select upper(s) from r) select count(*) from r
-- A quotient keeps its digits in JSON
select json_object('a', 1 / 3)
-- SYSDATE reads the clock
select sleep(0.2), sysdate(6) > now(6)
-- UUIDs are in the order of time
create table t(id binary(16) default (uuid_to_bin(uuid(), 1)), n int) ;; insert into t(n) values (1),(2),(3),(4),(5),(6),(7),(8) ;; select group_concat(n order by id) from t
-- WITH ROLLUP on no rows gives none
create table s(g int) ;; select g, count(*) from s group by g with rollup
-- A FLOAT beside an integer stays a FLOAT
create table s(f float) ;; insert into s values (1.1) ;; select ifnull(f, 0) from s
-- An aggregate of IF or CASE has the full scale
create table s(g int, pay decimal(6,2)) ;; insert into s values (1, 5) ;; select cast(sum(if(g = 9, pay, 0)) as char) from s
-- A sorted GROUP_CONCAT of BIT gives digits
create table s(b bit(1)) ;; insert into s values (0), (1) ;; select group_concat(b order by b) from s
-- Each session reads a virtual column in its own zone
create table o(at timestamp, stored_day date as (date(at)) stored, day date as (date(at))) ;; set time_zone = '+09:00' ;; b> set time_zone = '-05:00' ;; insert into o(at) values ('2024-01-01 03:00') ;; select stored_day, day from o ;; b> select stored_day, day from o
-- Sessions share no plan for variables of different collations
set @t = 'abc' collate utf8mb4_bin ;; b> set @t = 'abc' ;; select @t = 'ABC' ;; b> select @t = 'ABC' ;; select @t = 'ABC'
-- A prepared statement follows the collation of a variable
set @t = 'abc' collate utf8mb4_bin ;; prepare p from 'select @t = ''ABC''' ;; execute p
-- UUIDs ascend across sessions
create table t(id binary(16) default (uuid_to_bin(uuid(), 1)), n int) ;; insert into t(n) values (1),(2) ;; b> insert into t(n) values (3),(4) ;; insert into t(n) values (5) ;; select group_concat(n order by id) from t
