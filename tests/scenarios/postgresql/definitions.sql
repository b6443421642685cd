-- After a column is renamed, a BEGIN ATOMIC procedure deletes every row
create table users(id int) ;; create table banned(id int) ;; insert into users values (1),(2) ;; insert into banned values (1) ;; create procedure purge() begin atomic delete from users where id in (select id from banned); end ;; alter table banned rename id to user_id ;; call purge() ;; select count(*) from users
-- A body follows the name of a column, not the column
create table t(a int, b int) ;; insert into t values (1, 2) ;; create function f() returns int return (select a from t) ;; alter table t rename a to old_a ;; alter table t rename b to a ;; select f()
-- A column that a body reads can be dropped
create table t(a int, b int) ;; create function f() returns bigint return (select sum(b) from t) ;; ? alter table t drop column b ;; ? select f()

-- A view's timestamp literal follows the reader's time zone
create table e(at timestamptz) ;; insert into e values ('2023-12-31 20:00+00') ;; create view y2024 as select * from e where at >= '2024-01-01' ;; set timezone = 'Asia/Tokyo' ;; select count(*) from y2024
-- So a delete through the view removes other rows
create table e(at timestamptz) ;; insert into e values ('2024-01-01 02:00+00') ;; create view expired as select * from e where at < '2024-01-01' ;; set timezone = 'America/New_York' ;; delete from expired ;; select count(*) from e
-- A reader moves a policy's embargo with SET TimeZone
create table e(at timestamptz) ;; insert into e values ('2024-01-01 02:00+00') ;; create user ann password 'secret' ;; grant select on e to ann ;; alter table e enable row level security ;; create policy embargo on e using (at < '2024-01-01') ;; ann> set timezone = 'America/New_York' ;; ann> select count(*) from e
-- The same in a computed default
set timezone = 'Asia/Tokyo' ;; create table e(id int, at timestamptz default '2024-01-01', b timestamptz default timestamptz '2024-01-01' + interval '1 hour') ;; set timezone = 'UTC' ;; insert into e values (1) ;; select * from e
-- A dump of the view lacks the zone
create table e(at timestamptz) ;; set timezone = 'Asia/Tokyo' ;; create view v as select * from e where at >= '2024-01-01' ;; set timezone = 'UTC' ;; select pg_get_viewdef('v') like '%2023-12-31 15:00%'
-- Replacing a function changes the stored values of a generated column
create function vat(n int) returns int immutable language sql as 'select n * 19 / 100' ;; create table inv(net int, tax int generated always as (vat(net)) stored) ;; insert into inv values (100) ;; create or replace function vat(n int) returns int immutable language sql as 'select n * 21 / 100' ;; select tax from inv
-- A rewrite of the table keeps the values of a generated column, and an update computes them
create function vat(n int) returns int immutable return n * 19 / 100 ;; create table inv(id int, net int, tax int generated always as (vat(net)) stored) ;; insert into inv values (1, 100), (2, 100), (3, 100) ;; create or replace function vat(n int) returns int immutable return n * 21 / 100 ;; alter table inv alter id type text ;; update inv set id = 'x' where id = '2' ;; update inv set net = 200 where id = '3' ;; insert into inv values ('4', 100) ;; select * from inv order by id
-- A body changes the columns that it named, after they have swapped names
create table t(k int primary key, a int, b int) ;; create procedure p(x int) begin atomic insert into t(k, a) values (x, 1) on conflict (k) do update set b = excluded.a + t.a; update t set a = a + 10 where k = x; end ;; alter table t rename a to c ;; alter table t rename b to a ;; alter table t rename k to x ;; alter table t rename to u ;; create table t(k int primary key, a int, b int) ;; call p(1) ;; call p(1) ;; select * from u ;; select * from t
-- A new column does not capture a parameter or an outer column
create table t(a int) ;; create table u(b int) ;; insert into t values (1), (2) ;; insert into u values (1) ;; create function f(x int) returns bigint return (select count(*) from t where a = x and exists (select from u where b = a)) ;; alter table t add x int ;; alter table u add a int ;; select f(1), f(2)
-- A body keeps the columns of its star
create table t(a int, b int) ;; create table log(a int, b int) ;; insert into t values (1, 2) ;; create procedure p() begin atomic with gone as (delete from t returning *) insert into log select * from gone; end ;; alter table t add c int ;; alter table log add d int default 4 ;; call p() ;; select * from log
-- A body depends on the columns that it writes, and on no others
create table t(a int, b int, c int, d int) ;; create procedure p() begin atomic insert into t values (1); update t set b = 2 where c is null; end ;; alter table t drop a ;; alter table t drop b ;; alter table t drop c ;; alter table t alter b type text ;; alter table t drop d ;; call p() ;; select * from t ;; alter table t drop b cascade ;; call p()
-- A body changes rows through a view whose column has a new name
create table t(a int, b int) ;; create view v as select a, b from t ;; create procedure p() begin atomic insert into v(b) values (1); update v set a = b + 1; end ;; alter view v rename a to c ;; alter view v rename b to a ;; alter view v rename to w ;; call p() ;; select * from t ;; drop view w
-- MERGE in a body follows its columns
create table t(k int, n int) ;; create table s(k int, n int) ;; insert into t values (1, 1) ;; insert into s values (1, 5), (2, 7) ;; create procedure p() begin atomic merge into t using s on t.k = s.k when matched then update set n = t.n + s.n when not matched then insert (k, n) values (s.k, s.n); end ;; alter table t rename n to m ;; alter table s rename k to j ;; call p() ;; select * from t order by 1
-- The tables of UPDATE FROM and DELETE USING do not follow the search path
create schema s ;; create table t(a int) ;; create table u(a int) ;; create table s.u(a int) ;; insert into t values (1), (2) ;; insert into u values (1) ;; insert into s.u values (2) ;; create procedure p() begin atomic update t set a = 10 from u where t.a = u.a; delete from t using t other, u where t.a = u.a + 1; end ;; set search_path = s, public ;; call p() ;; select * from t
-- A body refers to its parameters by the old name of its function
create table t(a int) ;; insert into t values (1), (2) ;; create function f(a int) returns bigint return (select count(*) from t where t.a = f.a) ;; create function g(a int) returns int return g.a + 1 ;; alter function f rename to h ;; alter function g rename to i ;; select h(1), i(1)
-- A later function does not capture a call in a body
create function f(n int) returns text return lower(n::text || 'A') ;; create schema s ;; create function s.lower(text) returns text return 'other' ;; set search_path = s, pg_catalog, public ;; select f(1)
-- A body and a parameter's default keep their sequence
create sequence s ;; create function f(n bigint default nextval('s')) returns bigint return n * 100 + nextval('s') ;; alter sequence s rename to old ;; create sequence s start 50 ;; select f() ;; drop sequence old ;; drop sequence s
-- A view keeps a relation that it names in a literal without a cast
create table t(a int) ;; create view v as select count(*) from pg_attribute where attrelid = any ('{}'::oid[]) or attrelid::regclass = coalesce('t', null::regclass) and attnum > 0 ;; alter table t rename to u ;; create table t(a int, b int) ;; select * from v
-- A view can call a function as if it were a column
create table t(a int) ;; insert into t values (2) ;; create function twice(t) returns int return $1.a * 2 ;; create view v as select t.twice from t ;; alter function twice rename to other ;; select * from v ;; drop function other
-- The clock is read when a definition is made
create view v as select 'now'::timestamptz as at, 'now'::text::timestamptz as late ;; create table t as select * from v ;; select v.at = t.at, v.late > t.late from v, t
-- One literal that is compared with two types
set timezone = 'Asia/Tokyo' ;; create table t(d date, at timestamptz) ;; insert into t values ('2024-01-01', '2023-12-31 16:00+00') ;; create view v as select '2024-01-01' between d and at as a from t ;; set timezone = 'UTC' ;; select * from v
-- A key of GROUP BY repeats an expression with a literal
set timezone = 'Asia/Tokyo' ;; create table t(at timestamptz) ;; insert into t values ('2023-12-31 16:00+00') ;; create view v as select at > '2024-01-01' as late, count(*) from t group by at > '2024-01-01' order by at > '2024-01-01' ;; set timezone = 'UTC' ;; select * from v
-- A new label of an enum reaches policies, bodies and the defaults of parameters
create type mood as enum ('sad', 'glad') ;; create table t(m mood) ;; insert into t values ('sad'), ('glad'), ('glad') ;; create user ann password 'secret' ;; grant select on t to ann ;; alter table t enable row level security ;; create policy p on t using (m = 'sad') ;; create function f(x mood default 'sad') returns text return x::text || (select count(*) from t where m = 'sad') || 'sad' ;; alter type mood rename value 'sad' to 'blue' ;; alter type mood rename value 'glad' to 'sad' ;; select f() ;; ann> select * from t
-- A view of all columns can still be changed after it is made from its definition
create table t(a int, b int) ;; create view v as select * from t where a > 0 ;; alter table t add c int ;; alter table t rename a to z ;; alter table t rename to u ;; do $$ begin execute 'create view w as ' || pg_get_viewdef('v'); end $$ ;; insert into w values (1, 2) ;; update w set b = a + 5 ;; select * from u ;; select regexp_replace(pg_get_viewdef('v'), '\s+', ' ', 'g') like ' SELECT u.z AS a, u.b FROM u WHERE %'
-- Constants are shown in the session's zone and styles
set timezone = 'Asia/Tokyo' ;; create table t(at timestamptz default now() + interval '90 min' check (at > '2024-01-02'), d date check (d <> '2024-02-01')) ;; create index i on t(d) where at < timestamptz '2025-01-01' ;; create function f(x timestamptz default '2024-01-02') returns int return 1 ;; set timezone = 'America/New_York' ;; set datestyle = 'SQL, DMY' ;; set intervalstyle = 'iso_8601' ;; select pg_get_constraintdef(oid) from pg_constraint where conrelid = 't'::regclass order by conname ;; select pg_get_indexdef('i'::regclass), pg_get_function_arguments('f'::regproc) ;; select pg_get_expr(adbin, adrelid) like '%''PT1H30M''::interval%' from pg_attrdef
-- A check keeps its constant when a column gets another type in another session
set timezone = 'Asia/Tokyo' ;; create table t(n int, at timestamptz, check (n > 0 and at >= '2024-01-01')) ;; set timezone = 'UTC' ;; set datestyle = 'German' ;; alter table t alter n type bigint ;; create table u (like t including all) ;; insert into t values (1, '2023-12-31 16:00') ;; insert into u values (1, '2023-12-31 16:00') ;; insert into t values (1, '2023-12-31 14:00')
-- A body is shown with the present names of its columns
create table t(a int) ;; create function f() returns bigint return (select count(a) from t) ;; alter table t rename a to b ;; select f(), pg_get_functiondef('f'::regproc) like '%count(t.b)%'
-- A body keeps the fields of a table's row
create table t(a int, b int) ;; insert into t values (1,2) ;; create function f(r t) returns int return r.a ;; create function g(t) returns int return ($1).a ;; alter table t rename a to c ;; alter table t rename b to a ;; select f(t), g(t) from t ;; alter table t drop c ;; select pg_get_function_sqlbody('f'::regproc)
-- A body keeps the fields of a composite type
create type p as (z int, a int, b int) ;; create function f(r p) returns int return r.a ;; alter type p rename attribute a to c ;; alter type p rename attribute b to a ;; alter type p drop attribute z ;; select f(row(1,2)), pg_get_function_sqlbody('f'::regproc) ;; alter type p drop attribute c
-- So does a policy
create type p as (a int, b int) ;; create table t(x p) ;; insert into t values (row(1,2)) ;; create user ann password 'secret' ;; grant select on t to ann ;; alter table t enable row level security ;; create policy q on t using ((x).a = 1) ;; alter type p rename attribute a to c ;; alter type p rename attribute b to a ;; ann> select * from t
-- A view keeps the columns of a function that returns a table's rows
create table t(a int, b int) ;; insert into t values (1,2) ;; create function f() returns setof t language sql as 'select * from t' ;; create function o() returns t language sql as 'select * from t' ;; create view v as select a from f() ;; create view w as select (o()).a ;; alter table t rename a to c ;; alter table t rename b to a ;; select * from v ;; select * from w ;; do $$ begin execute 'create view v2 as ' || pg_get_viewdef('v'); end $$ ;; select * from v2
-- A view keeps a type that it names in a literal
create type m as enum('a') ;; create view v as select 'm'::regtype::text as t ;; alter type m rename to n ;; create type m as enum('b') ;; select * from v ;; drop type n
-- A trigger's condition keeps a column of a row in parentheses
create table t(a int, b int) ;; create function n() returns trigger language plpgsql as 'begin return null; end' ;; create trigger g before insert on t for each row when (new is not null and (new).a > 0) execute function n() ;; alter table t rename a to c ;; alter table t rename b to a ;; insert into t values (1, -1) ;; select * from t
-- A body keeps a function and a schema that it names in literals
create schema s ;; create function g(int) returns int return 1 ;; create function f() returns text return 'g(int)'::regprocedure::text || 's'::regnamespace ;; alter function g rename to h ;; alter schema s rename to z ;; select f(), pg_get_function_sqlbody('f'::regproc) like '%''h(integer)''::regprocedure%''z''::regnamespace%' ;; drop function h ;; drop schema z
-- A trigger's condition is shown with the present name of a field
create type p as (a int, b int) ;; create table t(x p) ;; create function n() returns trigger language plpgsql as 'begin return null; end' ;; create trigger g before insert on t for each row when ((new.x).a > 0) execute function n() ;; alter type p rename attribute a to c ;; alter type p rename attribute b to a ;; insert into t values (row(1, -1)) ;; select pg_get_triggerdef(oid) like '%(new.x).c > 0%' from pg_trigger where tgname = 'g'
-- A literal is read in the date style of the session that makes the definition
set datestyle = 'DMY' ;; create domain d as date default '01/02/2024'::date check (value >= '01/02/2024') ;; create view v as select date '01/02/2024' ;; create table t(a d, b date check (b >= '01/02/2024'), n int default current_date - '01/02/2024'::date) ;; set datestyle = 'MDY' ;; select * from v ;; insert into t default values returning a, current_date - n ;; select '2024-01-15'::d ;; insert into t(b) values ('2024-01-15')
-- A view is made again from its definition when an inner table hides the name of an outer one
create table t(a int) ;; create table u(b int) ;; insert into t values (1), (2) ;; insert into u values (1) ;; create view v as select a from t where exists (select from u t where b = a) ;; alter table t rename a to b ;; do $$ begin execute 'create view w as ' || pg_get_viewdef('v'); end $$ ;; select * from w
-- All fields of a row are those that it had
create table t(a int, b int) ;; create table log(a int, b int, c int) ;; insert into t values (1, 2) ;; create function one() returns t language sql as 'select * from t' ;; create view v as select (one()).* ;; create procedure p(r t) begin atomic insert into log select (r).*; insert into log select r.*; end ;; alter table t add c int default 3 ;; alter table t rename a to z ;; select * from v ;; call p(one()) ;; select * from log ;; alter table t drop b ;; do $$ begin execute 'create view w as ' || pg_get_viewdef('v'); end $$ ;; select * from w
