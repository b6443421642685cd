-- A referenced row that moves to another partition counts as updated.
CREATE TABLE orders (id int PRIMARY KEY, note text) PARTITION BY RANGE (id);
= CREATE TABLE
CREATE TABLE low PARTITION OF orders FOR VALUES FROM (0) TO (10);
= CREATE TABLE
CREATE TABLE high (note text, id int NOT NULL);
= CREATE TABLE
ALTER TABLE orders ATTACH PARTITION high DEFAULT;
= ALTER TABLE
CREATE TABLE links (follows int REFERENCES orders ON UPDATE CASCADE ON DELETE CASCADE,
  forgets int REFERENCES orders ON UPDATE SET NULL, holds int REFERENCES orders ON DELETE CASCADE,
  direct int REFERENCES low ON DELETE SET NULL);
= CREATE TABLE
INSERT INTO orders VALUES (1), (2), (3), (14);
= INSERT 0 4
INSERT INTO links VALUES (1, 2, 3, 1), (14, 3, 3, 3);
= INSERT 0 2
UPDATE orders SET id = (id + 10) % 20 WHERE id <> 3;
= UPDATE 3
UPDATE orders SET id = 13 WHERE id = 3;
! 23503
SELECT * FROM links ORDER BY 1;
: follows integer | forgets integer | holds integer | direct integer
| 4 | 3 | 3 | 3
| 11 | NULL | 3 | NULL
DELETE FROM orders WHERE id = 11;
= DELETE 1
SELECT * FROM links;
: follows integer | forgets integer | holds integer | direct integer
| 4 | 3 | 3 | 3
-- An action on a partitioned table fires that table's statement triggers, with the rows of all partitions.
CREATE TABLE shops (id int PRIMARY KEY);
= CREATE TABLE
CREATE TABLE sales (shop int REFERENCES shops ON DELETE CASCADE ON UPDATE CASCADE, kind text) PARTITION BY LIST (kind);
= CREATE TABLE
CREATE TABLE cash PARTITION OF sales FOR VALUES IN ('cash');
= CREATE TABLE
CREATE TABLE other (kind text, shop int);
= CREATE TABLE
ALTER TABLE sales ATTACH PARTITION other DEFAULT;
= ALTER TABLE
CREATE TABLE log (line text);
= CREATE TABLE
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO log SELECT concat_ws(' ', TG_OP, TG_TABLE_NAME, string_agg(shop || kind, ',' ORDER BY shop, kind)) FROM changed; RETURN NULL; END $$;
= CREATE FUNCTION
CREATE TRIGGER deleted AFTER DELETE ON sales REFERENCING OLD TABLE changed EXECUTE FUNCTION audit();
= CREATE TRIGGER
CREATE TRIGGER updated AFTER UPDATE ON sales REFERENCING NEW TABLE changed EXECUTE FUNCTION audit();
= CREATE TRIGGER
CREATE TRIGGER deleted AFTER DELETE ON cash REFERENCING OLD TABLE changed EXECUTE FUNCTION audit();
= CREATE TRIGGER
INSERT INTO shops VALUES (1), (2);
= INSERT 0 2
INSERT INTO sales VALUES (1, 'cash'), (1, 'card'), (2, 'card');
= INSERT 0 3
UPDATE shops SET id = 3 WHERE id = 1;
= UPDATE 1
DELETE FROM shops;
= DELETE 2
SELECT * FROM log ORDER BY 1;
: line text
| DELETE sales 2card,3card,3cash
| UPDATE sales 3card,3cash
