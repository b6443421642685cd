INSERT INTO items (name, weight, mood) VALUES ('ink', 1234567890, 'glad'), ('paper', NULL, NULL);
UPDATE items SET price = price * 2, size = 'm' WHERE id = 1;
UPDATE notes SET body = 'second';
DELETE FROM items WHERE id = 3;
ALTER TABLE items ADD COLUMN color varchar(10) DEFAULT 'red';
INSERT INTO items (id, name) VALUES (10, 'clip');
TRUNCATE notes;
INSERT INTO steps VALUES ('changes');
