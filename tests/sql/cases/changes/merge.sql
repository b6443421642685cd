CREATE TABLE stock (item int PRIMARY KEY, amount int NOT NULL DEFAULT 1 CHECK (amount < 100));
= CREATE TABLE
CREATE TABLE moves (item int, delta int);
= CREATE TABLE
INSERT INTO stock VALUES (1, 10), (2, 5), (3, 7);
= INSERT 0 3
INSERT INTO moves VALUES (1, 3), (2, -5), (3, 0), (4, 8), (5, -1);
= INSERT 0 5
MERGE INTO stock s USING moves m ON s.item = m.item
WHEN MATCHED AND delta = 0 THEN DO NOTHING
WHEN MATCHED AND amount + delta = 0 THEN DELETE
WHEN MATCHED THEN UPDATE SET amount = amount + delta
WHEN NOT MATCHED AND delta > 0 THEN INSERT VALUES (item, delta);
= MERGE 3
TABLE stock;
: item integer | amount integer
| 3 | 7
| 1 | 13
| 4 | 8
@ [6]
MERGE INTO stock USING (SELECT $1::int AS k) n ON item = k WHEN NOT MATCHED THEN INSERT (amount, item) VALUES (DEFAULT, k);
= MERGE 1
WITH taken AS (DELETE FROM moves WHERE item IN (1, 2) RETURNING *)
MERGE INTO stock USING taken JOIN generate_series(1, 9) g ON g = taken.item ON stock.item = g
WHEN NOT MATCHED THEN INSERT VALUES (g, (SELECT count(*) FROM stock))
WHEN MATCHED THEN UPDATE SET (item, amount) = (SELECT 11, sum(amount) FROM stock);
= MERGE 2
TABLE stock;
: item integer | amount integer
| 3 | 7
| 4 | 8
| 6 | 1
| 11 | 29
| 2 | 4

MERGE INTO stock USING (VALUES (3), (3)) v (k) ON item = k WHEN MATCHED THEN DELETE;
! 21000
MERGE INTO stock USING (VALUES (3), (3)) v (k) ON item = k WHEN MATCHED THEN DO NOTHING;
= MERGE 0
MERGE INTO stock USING (VALUES (9), (9)) v (k) ON item = k WHEN NOT MATCHED THEN INSERT VALUES (k);
! 23505
MERGE INTO stock USING (VALUES (3)) v (k) ON item = k WHEN MATCHED THEN UPDATE SET amount = 100;
! 23514
MERGE INTO stock USING moves ON false WHEN NOT MATCHED THEN INSERT VALUES (stock.item);
! 42P01
MERGE INTO stock USING moves ON true WHEN MATCHED THEN DELETE WHEN MATCHED AND delta > 0 THEN DELETE;
! 42601
MERGE INTO stock USING stock ON true WHEN MATCHED THEN DELETE;
! 42712
TABLE stock;
: item integer | amount integer
| 3 | 7
| 4 | 8
| 6 | 1
| 11 | 29
| 2 | 4

CREATE TABLE tickets (id int GENERATED ALWAYS AS IDENTITY, n int DEFAULT 2, twice int GENERATED ALWAYS AS (2 * n) STORED);
= CREATE TABLE
MERGE INTO tickets USING (SELECT) s ON false WHEN NOT MATCHED THEN INSERT DEFAULT VALUES;
= MERGE 1
MERGE INTO tickets USING (SELECT) s ON false WHEN NOT MATCHED THEN INSERT VALUES (50);
! 428C9
MERGE INTO tickets USING (SELECT) s ON false WHEN NOT MATCHED THEN INSERT OVERRIDING USER VALUE VALUES (50);
= MERGE 1
MERGE INTO tickets USING (SELECT) s ON false WHEN NOT MATCHED THEN INSERT (id) OVERRIDING SYSTEM VALUE VALUES (50);
= MERGE 1
MERGE INTO tickets USING (SELECT) s ON id = 1 WHEN MATCHED THEN UPDATE SET n = 9;
= MERGE 1
TABLE tickets;
: id integer | n integer | twice integer
| 2 | 2 | 4
| 50 | 2 | 4
| 1 | 9 | 18
