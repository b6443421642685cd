-- An explicit value moves the counter, even after a rollback
create table u(id int auto_increment primary key) ;; insert into u values (100) ;; begin ;; insert into u values (200) ;; rollback ;; b> insert into u values (null) ;; select id from u order by id
-- So does an update
create table u(id int auto_increment primary key) ;; insert into u values (null) ;; update u set id = 50 ;; insert into u values (null) ;; select id from u order by id
-- A column that becomes auto-increment continues after its values
create table u(id int primary key) ;; insert into u values (5), (70) ;; alter table u modify id int auto_increment ;; insert into u values (null) ;; select id from u order by id
