-- The statements within CREATE SCHEMA run in the order of their kinds, and all or none take effect.
CREATE TABLE outside (id int PRIMARY KEY);
= CREATE TABLE
CREATE SCHEMA shop
  GRANT SELECT, INSERT ON items TO PUBLIC
  CREATE VIEW cheap AS SELECT id AS create, 'grant' AS word FROM items
  CREATE /* any */ UNIQUE INDEX ON items (id)
  CREATE TABLE shop.items (id int DEFAULT nextval('ids'), other int REFERENCES outside)
  CREATE SEQUENCE ids START 5
  GRANT CREATE ON SCHEMA shop TO PUBLIC;
= CREATE SCHEMA
INSERT INTO shop.items DEFAULT VALUES;
= INSERT 0 1
TABLE shop.cheap;
: create integer | word text
| 5 | grant
TABLE items;
! 42P01
SELECT relname, relkind FROM pg_class WHERE relnamespace = 'shop'::regnamespace;
: relname name | relkind "char"
| ids | S
| cheap | v
| items_id_idx | i
| items | r
CREATE SCHEMA bad CREATE TABLE a () CREATE TABLE a ();
! 42P07
CREATE SCHEMA bad CREATE TABLE public.a ();
! 42P15
CREATE SCHEMA bad CREATE INDEX ON public.outside (id);
! 42P15
CREATE SCHEMA bad CREATE INDEX ON outside (id);
! 42P01
CREATE SCHEMA bad CREATE TEMP TABLE a ();
! 42P16
CREATE SCHEMA bad CREATE TYPE e AS ENUM ();
! 42601
CREATE SCHEMA bad CREATE;
! 42601
CREATE SCHEMA IF NOT EXISTS bad CREATE TABLE a ();
! 0A000
SELECT to_regnamespace('bad');
: to_regnamespace regnamespace
| NULL
CREATE ROLE tenant;
= CREATE ROLE
CREATE SCHEMA AUTHORIZATION tenant CREATE TABLE own (id serial);
= CREATE SCHEMA
SELECT schemaname, tableowner FROM pg_tables WHERE tablename = 'own';
: schemaname name | tableowner name
| tenant | tenant
DROP SCHEMA tenant CASCADE;
= DROP SCHEMA
DROP ROLE tenant;
= DROP ROLE
