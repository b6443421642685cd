-- The numbers that existing rows get in a new auto-increment column.
create table gaps (id int, s char(1));
= 0
insert into gaps values (null, 'a'), (5, 'b'), (0, 'c'), (-3, 'd'), (null, 'e');
= 5
alter table gaps modify id int not null auto_increment primary key;
= 0
select * from gaps order by s;
: id integer | s text
| 1 | a
| 5 | b
| 6 | c
| -3 | d
| 7 | e
create table clash (id int);
= 0
insert into clash values (null), (1);
= 2
alter table clash modify id int auto_increment primary key;
! 1062
create table zero (id int primary key);
= 0
insert into zero values (0), (7);
= 2
alter table zero modify id int auto_increment, auto_increment = 50;
= 0
select id from zero order by id;
: id integer
| 7
| 50
update zero set id = 0 where id = 7;
= 1
alter table zero modify id bigint auto_increment;
= 0
select id from zero order by id;
: id integer
| 0
| 50
create table by_unique (a int, k int not null, unique (a), unique (k));
= 0
insert into by_unique values (1, 30), (3, 10), (2, 20);
= 3
alter table by_unique add id int auto_increment primary key;
= 0
select * from by_unique order by k;
: a integer | k integer | id integer
| 3 | 10 | 1
| 2 | 20 | 2
| 1 | 30 | 3
create table by_collation (e enum('z', 'y'), k varchar(5), primary key (e, k));
= 0
insert into by_collation values ('y', 'a'), ('z', 'B'), ('z', 'a'), ('z', 'c');
= 4
alter table by_collation add id int auto_increment unique;
= 0
select * from by_collation order by id;
: e text | k text | id integer
| z | a | 1
| z | B | 2
| z | c | 3
| y | a | 4
create table again (id int auto_increment primary key, s char(1));
= 0
insert into again values (8, 'a'), (9, 'b');
= 2 id 9
alter table again drop id, add n int auto_increment primary key;
= 0
select * from again order by s;
: s text | n integer
| a | 1
| b | 2
