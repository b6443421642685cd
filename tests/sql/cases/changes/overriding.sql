-- An overridden row takes one number, whether it has a value or DEFAULT.
CREATE TABLE tickets (id int GENERATED ALWAYS AS IDENTITY, seat int DEFAULT 7);
= CREATE TABLE
INSERT INTO tickets OVERRIDING USER VALUE VALUES (50, DEFAULT), (DEFAULT, 8), (DEFAULT, 9) RETURNING *;
: id integer | seat integer
| 1 | 7
| 2 | 8
| 3 | 9
= INSERT 0 3
INSERT INTO tickets DEFAULT VALUES RETURNING *;
: id integer | seat integer
| 4 | 7
= INSERT 0 1
