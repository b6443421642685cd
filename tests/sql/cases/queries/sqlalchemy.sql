-- Statements in the forms that SQLAlchemy generates.
CREATE TABLE users (id SERIAL NOT NULL, name VARCHAR(30) NOT NULL, active BOOLEAN DEFAULT true NOT NULL, profile JSONB,
  scores INTEGER[], token UUID, joined TIMESTAMP WITHOUT TIME ZONE, PRIMARY KEY (id), UNIQUE (name));
= CREATE TABLE
CREATE TABLE orders (id BIGSERIAL NOT NULL, user_id INTEGER, total NUMERIC(10, 2), weight FLOAT, PRIMARY KEY (id),
  CONSTRAINT ck_total CHECK (total >= 0), FOREIGN KEY(user_id) REFERENCES users (id) ON DELETE CASCADE);
= CREATE TABLE
CREATE INDEX ix_orders_user_id ON orders (user_id);
= CREATE INDEX
BEGIN;
= BEGIN
@ ["ann", "{\"role\": \"admin\"}", "{1,2}", "0b9f6f0e-3c1d-4c5e-9a77-5f2d8e1c0a11", "2021-03-04 05:06:07"]
INSERT INTO users (name, profile, scores, token, joined) VALUES ($1::VARCHAR, $2::JSONB, $3::INTEGER[], $4::UUID,
  $5::TIMESTAMP WITHOUT TIME ZONE) RETURNING users.id, users.active;
: id integer | active boolean
| 1 | t
= INSERT 0 1
@ ["bob", "cy"]
INSERT INTO users (name) SELECT p0::VARCHAR FROM (VALUES ($1::VARCHAR, 0), ($2::VARCHAR, 1))
  AS imp_sen(p0, sen_counter) ORDER BY sen_counter RETURNING users.id, users.id AS id__1;
: id integer | id__1 integer
| 2 | 2
| 3 | 3
= INSERT 0 2
INSERT INTO orders (user_id, total, weight) VALUES (1, 10.5, 0.5), (1, 4, NULL), (2, 99.99, 2);
= INSERT 0 3
COMMIT;
= COMMIT
@ [1]
SELECT users.id AS users_id, users.name AS users_name, users.token AS users_token FROM users WHERE users.id = $1::INTEGER;
: users_id integer | users_name character varying | users_token uuid
| 1 | ann | 0b9f6f0e-3c1d-4c5e-9a77-5f2d8e1c0a11
@ [2, 0]
SELECT anon_1.name, orders_1.total FROM (SELECT users.id AS id, users.name AS name FROM users ORDER BY users.id DESC
  LIMIT $1::INTEGER OFFSET $2::INTEGER) AS anon_1 LEFT OUTER JOIN orders AS orders_1 ON anon_1.id = orders_1.user_id
  ORDER BY anon_1.id DESC;
: name character varying | total numeric
| cy | NULL
| bob | 99.99
SELECT count(*) AS count_1 FROM (SELECT users.id AS users_id FROM users WHERE users.active IS true) AS anon_1;
: count_1 bigint
| 3
SELECT users.name FROM users WHERE NOT (EXISTS (SELECT 1 FROM orders WHERE users.id = orders.user_id));
: name character varying
| cy
-- An empty list in IN and NOT IN.
SELECT users.id FROM users WHERE users.id IN (NULL) AND (1 != 1);
: id integer
SELECT users.id FROM users WHERE (users.id NOT IN (NULL) OR (1 = 1));
: id integer
| 1
| 2
| 3
@ ["N"]
SELECT users.id FROM users WHERE (users.name ILIKE '%' || $1::VARCHAR || '%' ESCAPE '/');
: id integer
| 1
@ ["role", "admin", 2]
SELECT users.scores[1] AS anon_1 FROM users WHERE (users.profile ->> $1::TEXT) = $2::VARCHAR AND $3 = ANY (users.scores);
: anon_1 integer
| 1
SELECT users.name, coalesce(sum(orders.total), 0) AS spent, count(orders.id) / CAST(2 AS NUMERIC) AS half
  FROM users LEFT OUTER JOIN orders ON users.id = orders.user_id GROUP BY users.id ORDER BY spent DESC;
: name character varying | spent numeric | half numeric
| bob | 99.99 | 0.50000000000000000000
| ann | 14.50 | 1.00000000000000000000
| cy | 0 | 0.00000000000000000000
SELECT EXTRACT(year FROM users.joined) AS anon_1 FROM users WHERE users.profile @> '{"role": "admin"}'::JSONB;
: anon_1 numeric
| 2021
@ ["ann", false]
INSERT INTO users (name, active) VALUES ($1::VARCHAR, $2) ON CONFLICT (name) DO UPDATE SET active = excluded.active
  RETURNING users.id, users.active;
: id integer | active boolean
| 1 | f
= INSERT 0 1
@ [2, "ann"]
UPDATE orders SET total=(orders.total * $1::INTEGER) FROM users WHERE orders.user_id = users.id AND users.name = $2::VARCHAR
  RETURNING orders.total;
: total numeric
| 21.00
| 8.00
= UPDATE 2
SELECT orders.id FROM orders ORDER BY orders.id LIMIT 1 FOR UPDATE SKIP LOCKED;
: id bigint
| 1
@ [1, 3]
DELETE FROM users WHERE users.id IN ($1::INTEGER, $2::INTEGER);
= DELETE 2
SELECT * FROM orders;
: id bigint | user_id integer | total numeric | weight double precision
| 3 | 2 | 99.99 | 2

-- Forms that its compliance suite sends.
SELECT n FROM generate_series(1, 9) n ORDER BY n OFFSET (2) ROWS FETCH FIRST (1 + 1) ROWS ONLY;
: n integer
| 3
| 4
SELECT n / 3 FROM generate_series(1, 9) n ORDER BY 1 FETCH FIRST (3) ROWS WITH TIES;
: ?column? integer
| 0
| 0
| 1
| 1
| 1
SELECT make_interval(secs => 90.5), make_interval(1, days => 3, months := 2);
: make_interval interval | make_interval interval
| 00:01:30.5 | 1 year 2 mons 3 days
SELECT make_interval(1, years => 3);
! 42883
BEGIN ISOLATION LEVEL READ UNCOMMITTED;
= BEGIN
SHOW transaction_isolation;
: transaction_isolation text
| read uncommitted
= SHOW
ROLLBACK;
= ROLLBACK
