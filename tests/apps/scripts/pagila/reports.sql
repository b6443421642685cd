SELECT format('SELECT %L, count(*), md5(string_agg(t::text, %L ORDER BY t::text)) FROM %I t', tablename, ',', tablename)
FROM pg_tables WHERE schemaname = 'public' ORDER BY tablename \gexec
SELECT indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY indexname;

SELECT * FROM sales_by_store ORDER BY store;
SELECT * FROM sales_by_film_category ORDER BY category;
SELECT * FROM staff_list ORDER BY id;
SELECT * FROM customer_list ORDER BY id LIMIT 5;
-- These views concatenate names in no defined order.
SELECT fid, title, category, length(actors) FROM film_list ORDER BY fid, category LIMIT 5;
SELECT count(*), sum(length(actors)) FROM nicer_but_slower_film_list;
SELECT actor_id, length(film_info) FROM actor_info WHERE actor_id < 4 ORDER BY 1;
REFRESH MATERIALIZED VIEW rental_by_category;
SELECT * FROM rental_by_category ORDER BY category;

SELECT * FROM film_in_stock(1, 1) ORDER BY 1;
SELECT * FROM film_not_in_stock(2, 2) ORDER BY 1;
SELECT inventory_held_by_customer(9), inventory_in_stock(9), last_day('2022-02-03');
SELECT count(*) FROM rewards_report(1, 1);
SELECT tableoid::regclass::text, count(*), sum(amount) FROM payment GROUP BY 1 ORDER BY 1;

SELECT title, ts_rank(fulltext, query), ts_headline('english', description, query)
FROM film, to_tsquery('english', 'crocodiles & shark & !drama') query WHERE fulltext @@ query ORDER BY title;
SELECT count(*) FROM film WHERE fulltext <> to_tsvector('english', title || ' ' || description);
SELECT rating, count(*) FROM film WHERE special_features @> '{Trailers}' GROUP BY 1 ORDER BY 1;

BEGIN;
UPDATE film SET description = 'Gardeners digging tunnels' WHERE film_id = 7 RETURNING fulltext, last_update = now();
SELECT film_id FROM film WHERE fulltext @@ plainto_tsquery('english', 'tunnel gardener');
ROLLBACK;
