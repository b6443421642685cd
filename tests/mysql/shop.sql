-- A dump has the tables in the order of their names, so `basket` comes before its parents.
CREATE TABLE customer (
    id bigint unsigned AUTO_INCREMENT PRIMARY KEY,
    name varchar(40) NOT NULL UNIQUE COMMENT 'it''s the full name',
    mood enum('sad', 'happy') NOT NULL DEFAULT 'happy',
    mentor bigint unsigned,
    seen timestamp(3) NULL DEFAULT CURRENT_TIMESTAMP(3) ON UPDATE CURRENT_TIMESTAMP(3),
    FOREIGN KEY (mentor) REFERENCES customer (id) ON DELETE SET NULL
) COMMENT 'People';
CREATE TABLE part (code char(4) PRIMARY KEY, notes text, KEY (notes(8))) COLLATE utf8mb4_unicode_ci;
CREATE TABLE basket (
    customer bigint unsigned NOT NULL,
    part char(4) COLLATE utf8mb4_unicode_ci NOT NULL,
    price decimal(8, 2) NOT NULL DEFAULT 0 CHECK (price >= 0),
    PRIMARY KEY (customer, part),
    CONSTRAINT bought_by FOREIGN KEY (customer) REFERENCES customer (id) ON DELETE CASCADE,
    FOREIGN KEY (part) REFERENCES part (code) ON UPDATE CASCADE
);
CREATE TABLE kinds (
    t tinyint, u bigint unsigned, f float, d double, n decimal(50, 10), bits bit(10), raw varbinary(9), big blob,
    day date, clock time(2), moment datetime(6), y year, facts json, western varchar(9) CHARACTER SET latin1
);
CREATE VIEW totals AS SELECT name, sum(price) AS total FROM customer JOIN basket ON customer = id GROUP BY name;
CREATE VIEW best AS SELECT name FROM totals WHERE total > 10;

INSERT INTO customer (name, seen) VALUES ('Ann', '2024-02-29 12:00:00.125'), ('Bö\'b\\', NULL), ('Cy', NULL);
UPDATE customer SET mentor = 2, seen = seen WHERE id = 1;
DELETE FROM customer WHERE id = 3;
INSERT INTO part VALUES ('a', 'line\nbreak 🙂'), ('b', NULL);
INSERT INTO basket VALUES (1, 'a', 10.5), (1, 'b', 1), (2, 'a', 3);
INSERT INTO kinds VALUES
    (-128, 18446744073709551615, 1.5, -1e-300, 1234567890123456789012345678901234567890.5, b'1000000001', 0x00ff275c,
     0x0a0d1a80, '1000-01-01', '23:59:59.99', '9999-12-31 23:59:59.999999', 2155, '{"a": [1, "\\"é"], "b": null}', 'é€'),
    (NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
