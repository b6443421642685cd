-- PostgreSQL: CREATE TABLE measures (id numeric PRIMARY KEY, n numeric DEFAULT 1.50);
-- PostgreSQL: INSERT INTO measures VALUES (1, 1.50), (2, 100), (3, -0.000000000000000000000000000001), (4.5, NULL);
-- PostgreSQL: INSERT INTO measures VALUES (5, 12345678901234567890123456789012345), (6, 0.25000000000000000000000000000000000);
CREATE TABLE items (
    id int AUTO_INCREMENT PRIMARY KEY, name varchar(20) NOT NULL DEFAULT 'none', price decimal(8, 2), weight numeric,
    mood enum('calm', 'glad'), size enum('s', 'm') CHARACTER SET latin1, tags set('a', 'b'), amount int unsigned,
    ratio double, sold bool, details json, picture blob, born date, seen datetime(3), opens time
);
CREATE TABLE notes (item int, body text);
CREATE TABLE steps (name varchar(20) PRIMARY KEY);
INSERT INTO items VALUES (
    NULL, 'pen', 1.5, 12, 'calm', 's', 'a,b', 4000000000, 0.1, true, '{"k": [1, 2]}', x'00ff', '2001-02-03',
    '2020-01-02 03:04:05.678', '09:30'
);
INSERT INTO notes VALUES (1, 'first');
INSERT INTO steps VALUES ('snapshot');
