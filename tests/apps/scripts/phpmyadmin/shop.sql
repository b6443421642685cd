CREATE TABLE customer (id int AUTO_INCREMENT PRIMARY KEY, name varchar(40) NOT NULL UNIQUE, size enum('s', 'xl'), born date);
CREATE TABLE purchase (
  id int PRIMARY KEY, customer int NOT NULL, price decimal(8, 2) DEFAULT 0, note text,
  CONSTRAINT buyer FOREIGN KEY (customer) REFERENCES customer (id) ON DELETE CASCADE
) COMMENT 'What was bought';
CREATE TABLE visit (day int PRIMARY KEY) PARTITION BY RANGE (day) (PARTITION early VALUES LESS THAN (10), PARTITION late VALUES LESS THAN MAXVALUE);
CREATE VIEW spending AS SELECT customer, sum(price) AS total FROM purchase GROUP BY customer;
CREATE TRIGGER tidy BEFORE INSERT ON customer FOR EACH ROW SET NEW.name = trim(NEW.name);
CREATE PROCEDURE forget(who int) DELETE FROM customer WHERE id = who;
INSERT INTO customer (name, size, born) VALUES ('Ann', 's', '1990-01-02'), ('Zoë', 'xl', NULL);
INSERT INTO purchase VALUES (1, 1, 10.25, 'green tea'), (2, 2, 20.5, NULL), (3, 2, 1, 'milk');
