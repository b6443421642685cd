CREATE TABLE customer (
  id int unsigned NOT NULL AUTO_INCREMENT PRIMARY KEY,
  email varchar(120) NOT NULL,
  name varchar(60) NOT NULL COMMENT 'As on the invoice',
  tier enum('basic', 'gold') NOT NULL DEFAULT 'basic',
  settings json,
  joined timestamp NOT NULL DEFAULT '2024-01-01 00:00:00',
  UNIQUE KEY by_email (email),
  KEY by_name (name(10))
) COMMENT 'Those who buy';
CREATE TABLE purchase (
  id bigint unsigned NOT NULL AUTO_INCREMENT PRIMARY KEY,
  customer int unsigned NOT NULL,
  day date NOT NULL,
  net decimal(10, 2) NOT NULL,
  gross decimal(10, 2) AS (net * 1.2) STORED,
  note text,
  KEY by_customer (customer),
  KEY by_customer_and_day (customer, day),
  CONSTRAINT buyer FOREIGN KEY (customer) REFERENCES customer (id) ON DELETE CASCADE
);
CREATE TABLE line (
  purchase bigint unsigned NOT NULL,
  position smallint NOT NULL,
  product varchar(20) CHARACTER SET latin1 NOT NULL,
  weight double,
  serial varbinary(8),
  PRIMARY KEY (purchase, position),
  CONSTRAINT part_of FOREIGN KEY (purchase) REFERENCES purchase (id) ON DELETE CASCADE
);
CREATE TABLE visit (id int AUTO_INCREMENT PRIMARY KEY, at datetime(3) NOT NULL, page varchar(40), KEY by_time (at));
CREATE TABLE audit (what varchar(80));
CREATE VIEW spending AS SELECT customer, sum(net) AS total FROM purchase GROUP BY customer;
CREATE TRIGGER tidy BEFORE INSERT ON visit FOR EACH ROW SET NEW.page = lower(NEW.page);
CREATE PROCEDURE forget(who int) DELETE FROM customer WHERE id = who;
CREATE FUNCTION tax(net decimal(10, 2)) RETURNS decimal(10, 2) DETERMINISTIC RETURN net / 5;

CREATE TEMPORARY TABLE numbers AS
WITH RECURSIVE counted (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM counted WHERE n < 1000) SELECT n FROM counted;
INSERT INTO customer (id, email, name, tier, settings)
SELECT n, concat('c', n, '@example.com'), concat('Zoë ', n), if(n % 7, 'basic', 'gold'), json_object('page', n % 3) FROM numbers;
INSERT INTO purchase (id, customer, day, net, note)
SELECT n * 3 + k, n, '2024-01-01' + INTERVAL n % 300 DAY, n / 4 + k, if(k = 1, 'It''s a "gift"\n', NULL)
FROM numbers, (SELECT 0 AS k UNION SELECT 1 UNION SELECT 2) AS thrice;
INSERT INTO line SELECT id, k, concat('thé ', id % 50), id / 8, unhex(hex(id * 255)) FROM purchase, (SELECT 1 AS k UNION SELECT 2) AS twice;
INSERT INTO visit SELECT n, '2024-01-01' + INTERVAL n HOUR, concat('/Page/', n % 9) FROM numbers;
INSERT INTO audit VALUES ('opened'), ('opened');
ANALYZE TABLE customer, purchase, line, visit, audit;
