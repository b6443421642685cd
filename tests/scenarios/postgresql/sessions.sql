-- set_config changes the role for the rest of its statement
create user ann ;; select current_user, set_config('role', 'ann', false), current_user ;; select current_user
-- A role that the session may not take never applies
create user ann password 'secret' ;; create user bob ;; create table t(who text) ;; grant all on t to ann ;; ann> insert into t select set_config('role', 'bob', true) || current_user ;; select count(*) from t
-- It changes the time zone and the styles too
create table e(at timestamptz) ;; insert into e values ('2024-01-01 20:00+00') ;; select set_config('timezone', 'Asia/Tokyo', true), at::date, at::text from e ;; select set_config('datestyle', 'German', true), at::text from e ;; select at::text from e
-- The result is written in the new time zone
create table e(at timestamptz) ;; insert into e values ('2024-01-01 20:00+00') ;; select set_config('timezone', 'Asia/Tokyo', false), at from e
-- A function sees the new search path
create schema s ;; create table s.t as select 1 n ;; create table t as select 2 n ;; create function f() returns int language plpgsql as $$ begin return (select n from t); end $$ ;; select f(), set_config('search_path', 's, public', true), f(), current_schema
-- The statement sees what a function has set
create user ann ;; create function f() returns int language plpgsql as $$ begin set role ann; return 1; end $$ ;; select f(), current_user ;; select current_user

-- SET CONSTRAINTS keeps to the named schema
create schema s ;; create table t(n int constraint u unique deferrable) ;; create table s.t(n int constraint u unique deferrable) ;; begin ;; set constraints public.u deferred ;; insert into t values (1),(1) ;; insert into s.t values (1),(1)
-- Without a schema, it takes the first that has the constraint
create schema s ;; create table p(k int primary key) ;; create table t(n int constraint f references p deferrable) ;; create table s.t(n int constraint f references p deferrable) ;; create table s.u(n int constraint f references p deferrable) ;; set search_path = s, public ;; begin ;; set constraints f deferred ;; insert into s.t values (1) ;; insert into s.u values (1) ;; insert into public.t values (1)
-- It does not find a constraint outside the search path
create schema s ;; create table s.t(n int constraint u unique deferrable) ;; begin ;; set constraints u deferred ;; rollback ;; begin ;; set constraints nowhere.u deferred
-- It reaches the partitions in other schemas
create schema s ;; create table p(k int primary key) ;; create table t(n int constraint f references p deferrable, constraint u unique (n) deferrable) partition by list (n) ;; create table s.t0 partition of t default ;; begin ;; set constraints f, u deferred ;; insert into t values (1),(1) ;; commit

-- A read-only transaction may change a temporary table
create temp table t(n serial, m int) ;; create table u(n int) ;; begin read only ;; insert into t values (1, 1) ;; update t set m = 2 ;; commit ;; select * from t ;; begin read only ;; with d as (delete from t returning n) insert into u select n from d ;; rollback ;; begin read only ;; select * from u for update ;; rollback ;; begin read only ;; create table v() ;; rollback ;; set default_transaction_read_only = on ;; delete from t ;; insert into u values (1)
-- It may not draw from a sequence, even for a temporary table
create temp table t(n int) ;; create sequence s ;; create function f() returns int language sql as 'select nextval(''s'')::int' ;; begin read only ;; insert into t values (nextval('s')) ;; rollback ;; begin read only ;; insert into t values (f()) ;; rollback ;; begin read only ;; select (select setval('s', 5)) ;; rollback ;; select nextval('s')
-- It may notify, and take advisory locks
begin read only ;; notify c ;; select pg_notify('c', 'x'), pg_advisory_xact_lock(1) ;; b> select pg_try_advisory_xact_lock(1) ;; commit ;; b> select pg_try_advisory_xact_lock(1)

-- FETCH writes its rows in the present time zone
begin ;; declare c cursor for select timestamptz '2024-01-01 20:00+00' from generate_series(1, 2) ;; fetch 1 from c ;; set timezone = 'Asia/Tokyo' ;; fetch 1 from c ;; commit
-- A read-only transaction moves no sequence and locks no row through a change of a temporary table
create sequence s ;; create table u(n int) ;; insert into u values (1) ;; create temp table t(n int default nextval('s')) ;; insert into t values (0) ;; begin read only ;; insert into t default values ;; rollback ;; begin read only ;; update t set n = nextval('s') ;; rollback ;; begin read only ;; delete from t returning setval('s', 9) ;; rollback ;; begin read only ;; delete from t returning (select n from u for update) ;; rollback ;; select nextval('s')
-- But it moves a temporary sequence
create temp table t(a serial, b serial, c int generated always as identity) ;; create temp sequence s ;; begin read only ;; insert into t default values returning * ;; select nextval('s'), setval('s', 5), nextval('t_a_seq') ;; commit
-- A read-only transaction does not move the sequence of a lasting serial
create table t(a serial) ;; begin read only ;; select nextval('t_a_seq') where false ;; select nextval('t_a_seq') ;; rollback ;; set default_transaction_read_only = on ;; select setval('t_a_seq', 7) ;; select last_value from t_a_seq
-- A cursor computes each row with the settings of its FETCH
create table t as select timestamptz '2024-01-01 20:00+00' at from generate_series(1, 3) ;; set app.x = 'a' ;; begin ;; declare c cursor for select at::date, at::text, extract(hour from at), current_setting('app.x') from t ;; fetch 1 from c ;; set timezone = 'Asia/Tokyo' ;; set app.x = 'b' ;; fetch 1 from c ;; set timezone = 'UTC' ;; fetch 1 from c ;; commit
-- A cursor WITH HOLD keeps the settings of its commit
create table t as select timestamptz '2024-01-01 20:00+00' at from generate_series(1, 2) ;; begin ;; declare c cursor with hold for select at::date from t ;; set timezone = 'Asia/Tokyo' ;; commit ;; declare d cursor with hold for select at::date from t ;; set timezone = 'UTC' ;; fetch all from c ;; fetch all from d

-- What another session's temporary view uses can be dropped only with that view
create table t(a int, b int) ;; create view v as select a from t ;; create function f() returns int return 1 ;; b> create temp view x as select b, f() from t ;; b> create temp view y as table x ;; c> create temp view x as table v ;; b> table y ;; drop view v ;; drop function f ;; alter table t drop b ;; alter table t alter b type text ;; drop view v cascade ;; c> table x ;; drop table t ;; b> table y ;; drop table t cascade ;; b> table y ;; b> create temp view x as select 1 ;; b> table x
