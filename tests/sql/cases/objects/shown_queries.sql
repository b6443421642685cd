-- Views and unquoted bodies are shown as PostgreSQL shows them.
CREATE TABLE a (id int PRIMARY KEY, name varchar(20), price numeric(10,2), extra jsonb);
= CREATE TABLE
CREATE TABLE b (id bigint, a_id int, qty int, made timestamptz);
= CREATE TABLE
CREATE TABLE c (id int PRIMARY KEY, note text);
= CREATE TABLE
INSERT INTO a VALUES (1, 'ann', 0.5, '{"k": 1}'), (2, 'bob', 2, '{}'), (3, NULL, NULL, NULL);
= INSERT 0 3
INSERT INTO b VALUES (1, 1, 5, '2020-01-01'), (2, 1, 2, '2020-02-01'), (3, 2, 0, NULL);
= INSERT 0 3
INSERT INTO c VALUES (1, 'one'), (4, 'four');
= INSERT 0 2
CREATE VIEW v01 AS SELECT 1;
= CREATE VIEW
CREATE VIEW v02 AS SELECT 1 AS one, 'a' AS letter, NULL AS nothing, true AS yes, -1 AS less, 1.5 AS part;
= CREATE VIEW
CREATE VIEW v03 AS SELECT * FROM a;
= CREATE VIEW
CREATE VIEW v04 AS SELECT id, name AS title FROM a WHERE id > 1 AND name <> '';
= CREATE VIEW
CREATE VIEW v05 AS SELECT x.* FROM public.a AS x;
= CREATE VIEW
CREATE VIEW v06 AS SELECT id, upper(name), id + 1 AS next, name::text, price::int AS whole FROM a;
= CREATE VIEW
CREATE VIEW v07 AS SELECT DISTINCT name FROM a ORDER BY name;
= CREATE VIEW
CREATE VIEW v08 AS SELECT DISTINCT ON (a_id) a_id, qty FROM b ORDER BY a_id, qty DESC NULLS LAST;
= CREATE VIEW
CREATE VIEW v09 AS SELECT id, name AS title FROM a ORDER BY title DESC, 1, lower(name), id + 1 NULLS FIRST LIMIT 10 OFFSET 1;
= CREATE VIEW
CREATE VIEW v10 AS SELECT id FROM a ORDER BY id FETCH FIRST 2 ROWS ONLY;
= CREATE VIEW
CREATE VIEW v11 AS SELECT a.id, b.qty FROM a, b WHERE a.id = b.a_id;
= CREATE VIEW
CREATE VIEW v12 AS SELECT a.id, qty FROM a JOIN b ON a.id = b.a_id;
= CREATE VIEW
CREATE VIEW v13 AS SELECT x.id, y.qty, z.name FROM a x LEFT OUTER JOIN b y ON x.id = y.a_id AND y.qty > 0 INNER JOIN a z ON z.id = y.id RIGHT JOIN c ON true;
= CREATE VIEW
CREATE VIEW v14 AS SELECT * FROM a JOIN c USING (id);
= CREATE VIEW
CREATE VIEW v15 AS SELECT * FROM a NATURAL LEFT JOIN c;
= CREATE VIEW
CREATE VIEW v16 AS SELECT id, note FROM a FULL JOIN c USING (id);
= CREATE VIEW
CREATE VIEW v17 AS SELECT a.id FROM a CROSS JOIN b, c;
= CREATE VIEW
CREATE VIEW v18 AS SELECT a.id FROM a LEFT JOIN (b JOIN c ON b.id = c.id) ON a.id = b.a_id;
= CREATE VIEW
CREATE VIEW v19 AS SELECT j.note FROM (a JOIN c USING (id)) j;
= CREATE VIEW
CREATE VIEW v20 AS SELECT a_id, count(*), sum(qty) AS total, avg(qty)::numeric(10,2) AS mean FROM b GROUP BY a_id HAVING count(*) > 0 AND sum(qty) > 1 ORDER BY count(*) DESC, total;
= CREATE VIEW
CREATE VIEW v21 AS SELECT date_trunc('month', made) AS month, count(DISTINCT a_id) FROM b GROUP BY 1 ORDER BY 1;
= CREATE VIEW
CREATE VIEW v22 AS SELECT qty % 2 AS odd, made::date AS day, max(id) FROM b GROUP BY odd, made::date;
= CREATE VIEW
CREATE VIEW v23 AS SELECT a_id, qty, grouping(a_id), count(*) FROM b GROUP BY ROLLUP (a_id, qty);
= CREATE VIEW
CREATE VIEW v24 AS SELECT a_id, qty FROM b GROUP BY GROUPING SETS ((a_id), (a_id, qty), ());
= CREATE VIEW
CREATE VIEW v25 AS SELECT string_agg(name, ', ' ORDER BY name DESC) AS names, array_agg(id ORDER BY price) AS ids, count(*) FILTER (WHERE price > 1) AS dear, min(name), bool_or(id > 1) FROM a;
= CREATE VIEW
CREATE VIEW v26 AS SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY qty) AS median, mode() WITHIN GROUP (ORDER BY qty DESC) FROM b;
= CREATE VIEW
CREATE VIEW v27 AS SELECT id, row_number() OVER (PARTITION BY a_id ORDER BY id DESC) AS place, sum(qty) OVER () AS total, lag(qty, 1, 0) OVER (ORDER BY id) FROM b;
= CREATE VIEW
CREATE VIEW v28 AS SELECT sum(qty) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND CURRENT ROW) AS recent, rank() OVER w, count(*) OVER (w RANGE UNBOUNDED PRECEDING) FROM b WINDOW w AS (PARTITION BY a_id ORDER BY id);
= CREATE VIEW
CREATE VIEW v29 AS SELECT id, CASE WHEN price > 1 THEN 'dear' WHEN price IS NULL THEN NULL ELSE 'cheap' END AS kind, name FROM a;
= CREATE VIEW
CREATE VIEW v30 AS SELECT CASE id WHEN 1 THEN name END AS first, sum(CASE WHEN price > 1 THEN 1 ELSE 0 END) FROM a GROUP BY 1;
= CREATE VIEW
CREATE VIEW v31 AS SELECT id, (SELECT count(*) FROM b WHERE a_id = a.id) AS lines, name FROM a;
= CREATE VIEW
CREATE VIEW v32 AS SELECT id FROM a WHERE EXISTS (SELECT 1 FROM b WHERE b.a_id = a.id) AND NOT EXISTS (SELECT FROM c WHERE c.id = a.id + 5);
= CREATE VIEW
CREATE VIEW v33 AS SELECT id FROM a WHERE id IN (SELECT a_id FROM b) AND name NOT IN (SELECT note FROM c) AND price > ALL (SELECT 0);
= CREATE VIEW
CREATE VIEW v34 AS SELECT id FROM a WHERE price = (SELECT max(price) FROM a) OR (id, id) IN (SELECT id, a_id FROM b);
= CREATE VIEW
CREATE VIEW v35 AS SELECT ARRAY(SELECT qty FROM b WHERE a_id = a.id ORDER BY qty) AS all_qty FROM a;
= CREATE VIEW
CREATE VIEW v36 AS SELECT s.a_id, total FROM (SELECT a_id, sum(qty) AS total FROM b GROUP BY a_id) s WHERE total > 0;
= CREATE VIEW
CREATE VIEW v37 AS SELECT * FROM (SELECT * FROM (SELECT id FROM a) a) a;
= CREATE VIEW
CREATE VIEW v38 AS SELECT a.name, s.n FROM a JOIN (SELECT a_id, count(*) FROM b GROUP BY 1) s (k, n) ON s.k = a.id;
= CREATE VIEW
CREATE VIEW v39 AS SELECT a.id, l.qty FROM a LEFT JOIN LATERAL (SELECT qty FROM b WHERE a_id = a.id ORDER BY id LIMIT 1) l ON true;
= CREATE VIEW
CREATE VIEW v40 AS SELECT * FROM generate_series(1, 3);
= CREATE VIEW
CREATE VIEW v41 AS SELECT g, n FROM generate_series(1, 2) g, generate_series(1, g) AS h (n);
= CREATE VIEW
CREATE VIEW v42 AS SELECT u.x, u.at FROM unnest(ARRAY['a', 'b']) WITH ORDINALITY u (x, at);
= CREATE VIEW
CREATE VIEW v43 AS SELECT e.key, e.value FROM a, jsonb_each_text(a.extra) e;
= CREATE VIEW
CREATE VIEW v44 AS SELECT r.k FROM a CROSS JOIN LATERAL jsonb_to_record(extra) AS r (k int, l varchar(5));
= CREATE VIEW
CREATE VIEW v45 AS SELECT * FROM (VALUES (1, 'a'), (2, NULL)) v (n, letter);
= CREATE VIEW
CREATE VIEW v46 AS VALUES (1, 'a'), (2.5, 'b');
= CREATE VIEW
CREATE VIEW v47 AS WITH big AS (SELECT id FROM a WHERE price > 1) SELECT * FROM big;
= CREATE VIEW
CREATE VIEW v48 AS WITH x (k) AS MATERIALIZED (SELECT id FROM a), y AS (SELECT k + 1 AS k FROM x) SELECT a.name FROM a JOIN y ON y.k = a.id;
= CREATE VIEW
CREATE VIEW v49 AS WITH RECURSIVE r AS (SELECT 1 AS n, 'a'::text AS path UNION ALL SELECT n + 1, path || 'b' FROM r WHERE n < 3) SELECT * FROM r;
= CREATE VIEW
CREATE VIEW v50 AS SELECT id, name FROM a UNION SELECT id, note FROM c;
= CREATE VIEW
CREATE VIEW v51 AS SELECT id, 'a' AS kind, NULL AS qty FROM a UNION ALL SELECT id, 'b', NULL FROM c UNION ALL SELECT id, 'c', 'x' FROM b ORDER BY kind, 1 DESC LIMIT 5;
= CREATE VIEW
CREATE VIEW v52 AS SELECT id, NULL AS qty FROM a UNION ALL SELECT id, qty + 1 FROM b;
= CREATE VIEW
CREATE VIEW v53 AS (SELECT id FROM a UNION SELECT id FROM b) EXCEPT (SELECT id FROM c INTERSECT ALL SELECT 1);
= CREATE VIEW
CREATE VIEW v54 AS (SELECT id FROM a ORDER BY id LIMIT 1) UNION ALL (SELECT id FROM b ORDER BY id LIMIT 1);
= CREATE VIEW
CREATE VIEW v55 AS SELECT count(*) FROM (SELECT id FROM a UNION SELECT id + 1 FROM b) u;
= CREATE VIEW
CREATE VIEW v56 AS SELECT to_jsonb(a) AS whole, row_to_json(a.*) AS again, json_build_object('id', id, 'name', name) AS part FROM a;
= CREATE VIEW
CREATE VIEW v57 AS SELECT a.id, coalesce(json_agg(b ORDER BY b.id) FILTER (WHERE b.id IS NOT NULL), '[]') AS lines FROM a LEFT JOIN b ON b.a_id = a.id GROUP BY a.id;
= CREATE VIEW
CREATE VIEW v58 AS SELECT made < now() - interval '1 day' AS is_old, to_char(made, 'YYYY') AS year, age(made, made), extract(epoch FROM made) AS seconds, current_date > made AS is_past FROM b;
= CREATE VIEW
CREATE VIEW v59 AS SELECT id FROM ONLY a FOR UPDATE;
= CREATE VIEW
CREATE VIEW v60 AS SELECT relname FROM pg_class WHERE oid = 'a'::regclass AND relkind = 'r';
= CREATE VIEW
CREATE VIEW v61 AS SELECT * FROM v04 WHERE title LIKE 'a%';
= CREATE VIEW
CREATE VIEW v62 AS SELECT "Big Name"."Key" AS "select", 1 AS "?column?" FROM (SELECT id AS "Key" FROM a) "Big Name";
= CREATE VIEW
CREATE VIEW v63 AS SELECT 1 AS n, 'a' AS t, count(*) FROM a GROUP BY 1, 2 ORDER BY 1, 2;
= CREATE VIEW
CREATE VIEW v64 AS SELECT coalesce(name, 'none') AS who, sum(price * 2) / nullif(count(*), 0) AS mean, round(avg(price), 1), sum(id)::text FROM a GROUP BY coalesce(name, 'none') ORDER BY coalesce(name, 'none');
= CREATE VIEW
CREATE VIEW v65 AS SELECT array_agg(DISTINCT name ORDER BY name) AS names, string_agg(DISTINCT name, ',') AS line, jsonb_object_agg(id, name) AS all_names, max(price)::float8 FROM a;
= CREATE VIEW
CREATE VIEW v66 AS SELECT id, jsonb_object_keys(extra) AS k, generate_series(1, id) AS n, unnest(ARRAY[1, 2]) FROM a;
= CREATE VIEW
CREATE VIEW v67 AS SELECT first_value(qty) OVER w, lead(made) OVER w, ntile(2) OVER w, avg(qty) OVER (ORDER BY made RANGE BETWEEN '1 day' PRECEDING AND CURRENT ROW EXCLUDE TIES) FROM b WINDOW w AS (ORDER BY id);
= CREATE VIEW
CREATE VIEW v68 AS SELECT a.id, (SELECT max(x.qty) FROM b x WHERE x.a_id = a.id AND x.qty > (SELECT min(qty) FROM b x WHERE x.a_id IN (SELECT id FROM a WHERE EXISTS (SELECT * FROM c WHERE CASE WHEN c.id > 0 THEN true ELSE false END)))) FROM a;
= CREATE VIEW
CREATE VIEW v69 AS WITH s AS (SELECT a_id FROM b UNION SELECT id FROM c) SELECT x.*, y.a_id AS other FROM s x, s y WHERE x.a_id < y.a_id UNION ALL (WITH z AS (SELECT 1 AS k) SELECT k, k FROM z);
= CREATE VIEW
CREATE VIEW v70 AS SELECT a.id, d.day::date FROM a, LATERAL generate_series(date '2020-01-01', '2020-01-02', '1 day') d (day), LATERAL (VALUES (a.id)) w (k);
= CREATE VIEW
CREATE VIEW v71 AS SELECT id, name = ANY (SELECT note FROM c) AS known, EXISTS (SELECT 1) AS yes, (SELECT 'a') AS letter, NULL::int AS nothing, ROW(id, name)::text AS whole FROM a;
= CREATE VIEW
CREATE VIEW v72 AS SELECT b.* FROM b JOIN a ON a.id = b.a_id AND a.name IS NOT NULL WHERE false;
= CREATE VIEW
CREATE VIEW v73 AS SELECT id FROM a WHERE id = ANY (ARRAY(SELECT a_id FROM b)) OR id = ANY ((SELECT array_agg(id) FROM c)::int[]) ORDER BY id;
= CREATE VIEW
CREATE VIEW v74 AS SELECT current_user, current_schema, now()::date AS today, pg_catalog.length(name), extra->'k'->>0 AS k, (extra->>'k')::int + 1 AS next FROM a;
= CREATE VIEW
CREATE VIEW w1 (k, "Label") AS SELECT id, name FROM a UNION SELECT id, note FROM c ORDER BY name;
= CREATE VIEW
CREATE VIEW w2 (k) AS SELECT id, name FROM a ORDER BY id;
= CREATE VIEW
SELECT viewname, definition, pg_get_viewdef(viewname::text, true) FROM pg_views WHERE schemaname = 'public' ORDER BY 1;
: viewname name | definition text | pg_get_viewdef text
| v01 | " SELECT 1 AS \"?column?\";" | " SELECT 1 AS \"?column?\";"
| v02 | " SELECT 1 AS one,\n    'a'::text AS letter,\n    NULL::text AS nothing,\n    true AS yes,\n    '-1'::integer AS less,\n    1.5 AS part;" | " SELECT 1 AS one,\n    'a'::text AS letter,\n    NULL::text AS nothing,\n    true AS yes,\n    '-1'::integer AS less,\n    1.5 AS part;"
| v03 | " SELECT id,\n    name,\n    price,\n    extra\n   FROM a;" | " SELECT id,\n    name,\n    price,\n    extra\n   FROM a;"
| v04 | " SELECT id,\n    name AS title\n   FROM a\n  WHERE ((id > 1) AND ((name)::text <> ''::text));" | " SELECT id,\n    name AS title\n   FROM a\n  WHERE id > 1 AND name::text <> ''::text;"
| v05 | " SELECT id,\n    name,\n    price,\n    extra\n   FROM a x;" | " SELECT id,\n    name,\n    price,\n    extra\n   FROM a x;"
| v06 | " SELECT id,\n    upper((name)::text) AS upper,\n    (id + 1) AS next,\n    (name)::text AS name,\n    (price)::integer AS whole\n   FROM a;" | " SELECT id,\n    upper(name::text) AS upper,\n    id + 1 AS next,\n    name::text AS name,\n    price::integer AS whole\n   FROM a;"
| v07 | " SELECT DISTINCT name\n   FROM a\n  ORDER BY name;" | " SELECT DISTINCT name\n   FROM a\n  ORDER BY name;"
| v08 | " SELECT DISTINCT ON (a_id) a_id,\n    qty\n   FROM b\n  ORDER BY a_id, qty DESC NULLS LAST;" | " SELECT DISTINCT ON (a_id) a_id,\n    qty\n   FROM b\n  ORDER BY a_id, qty DESC NULLS LAST;"
| v09 | " SELECT id,\n    name AS title\n   FROM a\n  ORDER BY name DESC, id, (lower((name)::text)), (id + 1) NULLS FIRST\n OFFSET 1\n LIMIT 10;" | " SELECT id,\n    name AS title\n   FROM a\n  ORDER BY name DESC, id, (lower(name::text)), (id + 1) NULLS FIRST\n OFFSET 1\n LIMIT 10;"
| v10 | " SELECT id\n   FROM a\n  ORDER BY id\n LIMIT 2;" | " SELECT id\n   FROM a\n  ORDER BY id\n LIMIT 2;"
| v11 | " SELECT a.id,\n    b.qty\n   FROM a,\n    b\n  WHERE (a.id = b.a_id);" | " SELECT a.id,\n    b.qty\n   FROM a,\n    b\n  WHERE a.id = b.a_id;"
| v12 | " SELECT a.id,\n    b.qty\n   FROM (a\n     JOIN b ON ((a.id = b.a_id)));" | " SELECT a.id,\n    b.qty\n   FROM a\n     JOIN b ON a.id = b.a_id;"
| v13 | " SELECT x.id,\n    y.qty,\n    z.name\n   FROM (((a x\n     LEFT JOIN b y ON (((x.id = y.a_id) AND (y.qty > 0))))\n     JOIN a z ON ((z.id = y.id)))\n     RIGHT JOIN c ON (true));" | " SELECT x.id,\n    y.qty,\n    z.name\n   FROM a x\n     LEFT JOIN b y ON x.id = y.a_id AND y.qty > 0\n     JOIN a z ON z.id = y.id\n     RIGHT JOIN c ON true;"
| v14 | " SELECT a.id,\n    a.name,\n    a.price,\n    a.extra,\n    c.note\n   FROM (a\n     JOIN c USING (id));" | " SELECT a.id,\n    a.name,\n    a.price,\n    a.extra,\n    c.note\n   FROM a\n     JOIN c USING (id);"
| v15 | " SELECT a.id,\n    a.name,\n    a.price,\n    a.extra,\n    c.note\n   FROM (a\n     LEFT JOIN c USING (id));" | " SELECT a.id,\n    a.name,\n    a.price,\n    a.extra,\n    c.note\n   FROM a\n     LEFT JOIN c USING (id);"
| v16 | " SELECT id,\n    c.note\n   FROM (a\n     FULL JOIN c USING (id));" | " SELECT id,\n    c.note\n   FROM a\n     FULL JOIN c USING (id);"
| v17 | " SELECT a.id\n   FROM (a\n     CROSS JOIN b),\n    c;" | " SELECT a.id\n   FROM a\n     CROSS JOIN b,\n    c;"
| v18 | " SELECT a.id\n   FROM (a\n     LEFT JOIN (b\n     JOIN c ON ((b.id = c.id))) ON ((a.id = b.a_id)));" | " SELECT a.id\n   FROM a\n     LEFT JOIN (b\n     JOIN c ON b.id = c.id) ON a.id = b.a_id;"
| v19 | " SELECT j.note\n   FROM (a\n     JOIN c USING (id)) j;" | " SELECT j.note\n   FROM (a\n     JOIN c USING (id)) j;"
| v20 | " SELECT a_id,\n    count(*) AS count,\n    sum(qty) AS total,\n    (avg(qty))::numeric(10,2) AS mean\n   FROM b\n  GROUP BY a_id\n HAVING ((count(*) > 0) AND (sum(qty) > 1))\n  ORDER BY (count(*)) DESC, (sum(qty));" | " SELECT a_id,\n    count(*) AS count,\n    sum(qty) AS total,\n    avg(qty)::numeric(10,2) AS mean\n   FROM b\n  GROUP BY a_id\n HAVING count(*) > 0 AND sum(qty) > 1\n  ORDER BY (count(*)) DESC, (sum(qty));"
| v21 | " SELECT date_trunc('month'::text, made) AS month,\n    count(DISTINCT a_id) AS count\n   FROM b\n  GROUP BY (date_trunc('month'::text, made))\n  ORDER BY (date_trunc('month'::text, made));" | " SELECT date_trunc('month'::text, made) AS month,\n    count(DISTINCT a_id) AS count\n   FROM b\n  GROUP BY (date_trunc('month'::text, made))\n  ORDER BY (date_trunc('month'::text, made));"
| v22 | " SELECT (qty % 2) AS odd,\n    (made)::date AS day,\n    max(id) AS max\n   FROM b\n  GROUP BY (qty % 2), ((made)::date);" | " SELECT qty % 2 AS odd,\n    made::date AS day,\n    max(id) AS max\n   FROM b\n  GROUP BY (qty % 2), (made::date);"
| v23 | " SELECT a_id,\n    qty,\n    GROUPING(a_id) AS \"grouping\",\n    count(*) AS count\n   FROM b\n  GROUP BY ROLLUP(a_id, qty);" | " SELECT a_id,\n    qty,\n    GROUPING(a_id) AS \"grouping\",\n    count(*) AS count\n   FROM b\n  GROUP BY ROLLUP(a_id, qty);"
| v24 | " SELECT a_id,\n    qty\n   FROM b\n  GROUP BY GROUPING SETS ((a_id), (a_id, qty), ());" | " SELECT a_id,\n    qty\n   FROM b\n  GROUP BY GROUPING SETS ((a_id), (a_id, qty), ());"
| v25 | " SELECT string_agg((name)::text, ', '::text ORDER BY (name)::text DESC) AS names,\n    array_agg(id ORDER BY price) AS ids,\n    count(*) FILTER (WHERE (price > (1)::numeric)) AS dear,\n    min((name)::text) AS min,\n    bool_or((id > 1)) AS bool_or\n   FROM a;" | " SELECT string_agg(name::text, ', '::text ORDER BY (name::text) DESC) AS names,\n    array_agg(id ORDER BY price) AS ids,\n    count(*) FILTER (WHERE price > 1::numeric) AS dear,\n    min(name::text) AS min,\n    bool_or(id > 1) AS bool_or\n   FROM a;"
| v26 | " SELECT percentile_cont((0.5)::double precision) WITHIN GROUP (ORDER BY ((qty)::double precision)) AS median,\n    mode() WITHIN GROUP (ORDER BY qty DESC) AS mode\n   FROM b;" | " SELECT percentile_cont(0.5::double precision) WITHIN GROUP (ORDER BY (qty::double precision)) AS median,\n    mode() WITHIN GROUP (ORDER BY qty DESC) AS mode\n   FROM b;"
| v27 | " SELECT id,\n    row_number() OVER (PARTITION BY a_id ORDER BY id DESC) AS place,\n    sum(qty) OVER () AS total,\n    lag(qty, 1, 0) OVER (ORDER BY id) AS lag\n   FROM b;" | " SELECT id,\n    row_number() OVER (PARTITION BY a_id ORDER BY id DESC) AS place,\n    sum(qty) OVER () AS total,\n    lag(qty, 1, 0) OVER (ORDER BY id) AS lag\n   FROM b;"
| v28 | " SELECT sum(qty) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND CURRENT ROW) AS recent,\n    rank() OVER w AS rank,\n    count(*) OVER (w RANGE UNBOUNDED PRECEDING) AS count\n   FROM b\n  WINDOW w AS (PARTITION BY a_id ORDER BY id);" | " SELECT sum(qty) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND CURRENT ROW) AS recent,\n    rank() OVER w AS rank,\n    count(*) OVER (w RANGE UNBOUNDED PRECEDING) AS count\n   FROM b\n  WINDOW w AS (PARTITION BY a_id ORDER BY id);"
| v29 | " SELECT id,\n        CASE\n            WHEN (price > (1)::numeric) THEN 'dear'::text\n            WHEN (price IS NULL) THEN NULL::text\n            ELSE 'cheap'::text\n        END AS kind,\n    name\n   FROM a;" | " SELECT id,\n        CASE\n            WHEN price > 1::numeric THEN 'dear'::text\n            WHEN price IS NULL THEN NULL::text\n            ELSE 'cheap'::text\n        END AS kind,\n    name\n   FROM a;"
| v30 | " SELECT\n        CASE id\n            WHEN 1 THEN name\n            ELSE NULL::character varying\n        END AS first,\n    sum(\n        CASE\n            WHEN (price > (1)::numeric) THEN 1\n            ELSE 0\n        END) AS sum\n   FROM a\n  GROUP BY\n        CASE id\n            WHEN 1 THEN name\n            ELSE NULL::character varying\n        END;" | " SELECT\n        CASE id\n            WHEN 1 THEN name\n            ELSE NULL::character varying\n        END AS first,\n    sum(\n        CASE\n            WHEN price > 1::numeric THEN 1\n            ELSE 0\n        END) AS sum\n   FROM a\n  GROUP BY (\n        CASE id\n            WHEN 1 THEN name\n            ELSE NULL::character varying\n        END);"
| v31 | " SELECT id,\n    ( SELECT count(*) AS count\n           FROM b\n          WHERE (b.a_id = a.id)) AS lines,\n    name\n   FROM a;" | " SELECT id,\n    ( SELECT count(*) AS count\n           FROM b\n          WHERE b.a_id = a.id) AS lines,\n    name\n   FROM a;"
| v32 | " SELECT id\n   FROM a\n  WHERE ((EXISTS ( SELECT 1\n           FROM b\n          WHERE (b.a_id = a.id))) AND (NOT (EXISTS ( SELECT\n           FROM c\n          WHERE (c.id = (a.id + 5))))));" | " SELECT id\n   FROM a\n  WHERE (EXISTS ( SELECT 1\n           FROM b\n          WHERE b.a_id = a.id)) AND NOT (EXISTS ( SELECT\n           FROM c\n          WHERE c.id = (a.id + 5)));"
| v33 | " SELECT id\n   FROM a\n  WHERE ((id IN ( SELECT b.a_id\n           FROM b)) AND (NOT ((name)::text IN ( SELECT c.note\n           FROM c))) AND (price > ALL ( SELECT 0)));" | " SELECT id\n   FROM a\n  WHERE (id IN ( SELECT b.a_id\n           FROM b)) AND NOT (name::text IN ( SELECT c.note\n           FROM c)) AND (price > ALL ( SELECT 0));"
| v34 | " SELECT id\n   FROM a\n  WHERE ((price = ( SELECT max(a_1.price) AS max\n           FROM a a_1)) OR ((id, id) IN ( SELECT b.id,\n            b.a_id\n           FROM b)));" | " SELECT id\n   FROM a\n  WHERE price = (( SELECT max(a_1.price) AS max\n           FROM a a_1)) OR ((id, id) IN ( SELECT b.id,\n            b.a_id\n           FROM b));"
| v35 | " SELECT ARRAY( SELECT b.qty\n           FROM b\n          WHERE (b.a_id = a.id)\n          ORDER BY b.qty) AS all_qty\n   FROM a;" | " SELECT ARRAY( SELECT b.qty\n           FROM b\n          WHERE b.a_id = a.id\n          ORDER BY b.qty) AS all_qty\n   FROM a;"
| v36 | " SELECT a_id,\n    total\n   FROM ( SELECT b.a_id,\n            sum(b.qty) AS total\n           FROM b\n          GROUP BY b.a_id) s\n  WHERE (total > 0);" | " SELECT a_id,\n    total\n   FROM ( SELECT b.a_id,\n            sum(b.qty) AS total\n           FROM b\n          GROUP BY b.a_id) s\n  WHERE total > 0;"
| v37 | " SELECT id\n   FROM ( SELECT a_1.id\n           FROM ( SELECT a_2.id\n                   FROM a a_2) a_1) a;" | " SELECT id\n   FROM ( SELECT a_1.id\n           FROM ( SELECT a_2.id\n                   FROM a a_2) a_1) a;"
| v38 | " SELECT a.name,\n    s.n\n   FROM (a\n     JOIN ( SELECT b.a_id,\n            count(*) AS count\n           FROM b\n          GROUP BY b.a_id) s(k, n) ON ((s.k = a.id)));" | " SELECT a.name,\n    s.n\n   FROM a\n     JOIN ( SELECT b.a_id,\n            count(*) AS count\n           FROM b\n          GROUP BY b.a_id) s(k, n) ON s.k = a.id;"
| v39 | " SELECT a.id,\n    l.qty\n   FROM (a\n     LEFT JOIN LATERAL ( SELECT b.qty\n           FROM b\n          WHERE (b.a_id = a.id)\n          ORDER BY b.id\n         LIMIT 1) l ON (true));" | " SELECT a.id,\n    l.qty\n   FROM a\n     LEFT JOIN LATERAL ( SELECT b.qty\n           FROM b\n          WHERE b.a_id = a.id\n          ORDER BY b.id\n         LIMIT 1) l ON true;"
| v40 | " SELECT generate_series\n   FROM generate_series(1, 3) generate_series(generate_series);" | " SELECT generate_series\n   FROM generate_series(1, 3) generate_series(generate_series);"
| v41 | " SELECT g.g,\n    h.n\n   FROM generate_series(1, 2) g(g),\n    LATERAL generate_series(1, g.g) h(n);" | " SELECT g.g,\n    h.n\n   FROM generate_series(1, 2) g(g),\n    LATERAL generate_series(1, g.g) h(n);"
| v42 | " SELECT x,\n    at\n   FROM unnest(ARRAY['a'::text, 'b'::text]) WITH ORDINALITY u(x, at);" | " SELECT x,\n    at\n   FROM unnest(ARRAY['a'::text, 'b'::text]) WITH ORDINALITY u(x, at);"
| v43 | " SELECT e.key,\n    e.value\n   FROM a,\n    LATERAL jsonb_each_text(a.extra) e(key, value);" | " SELECT e.key,\n    e.value\n   FROM a,\n    LATERAL jsonb_each_text(a.extra) e(key, value);"
| v44 | " SELECT r.k\n   FROM (a\n     CROSS JOIN LATERAL jsonb_to_record(a.extra) r(k integer, l character varying(5)));" | " SELECT r.k\n   FROM a\n     CROSS JOIN LATERAL jsonb_to_record(a.extra) r(k integer, l character varying(5));"
| v45 | " SELECT n,\n    letter\n   FROM ( VALUES (1,'a'::text), (2,NULL::text)) v(n, letter);" | " SELECT n,\n    letter\n   FROM ( VALUES (1,'a'::text), (2,NULL::text)) v(n, letter);"
| v46 | " VALUES (1,'a'::text), (2.5,'b'::text);" | " VALUES (1,'a'::text), (2.5,'b'::text);"
| v47 | " WITH big AS (\n         SELECT a.id\n           FROM a\n          WHERE (a.price > (1)::numeric)\n        )\n SELECT id\n   FROM big;" | " WITH big AS (\n         SELECT a.id\n           FROM a\n          WHERE a.price > 1::numeric\n        )\n SELECT id\n   FROM big;"
| v48 | " WITH x(k) AS MATERIALIZED (\n         SELECT a_1.id\n           FROM a a_1\n        ), y AS (\n         SELECT (x.k + 1) AS k\n           FROM x\n        )\n SELECT a.name\n   FROM (a\n     JOIN y ON ((y.k = a.id)));" | " WITH x(k) AS MATERIALIZED (\n         SELECT a_1.id\n           FROM a a_1\n        ), y AS (\n         SELECT x.k + 1 AS k\n           FROM x\n        )\n SELECT a.name\n   FROM a\n     JOIN y ON y.k = a.id;"
| v49 | " WITH RECURSIVE r AS (\n         SELECT 1 AS n,\n            'a'::text AS path\n        UNION ALL\n         SELECT (r_1.n + 1),\n            (r_1.path || 'b'::text)\n           FROM r r_1\n          WHERE (r_1.n < 3)\n        )\n SELECT n,\n    path\n   FROM r;" | " WITH RECURSIVE r AS (\n         SELECT 1 AS n,\n            'a'::text AS path\n        UNION ALL\n         SELECT r_1.n + 1,\n            r_1.path || 'b'::text\n           FROM r r_1\n          WHERE r_1.n < 3\n        )\n SELECT n,\n    path\n   FROM r;"
| v50 | " SELECT a.id,\n    a.name\n   FROM a\nUNION\n SELECT c.id,\n    c.note AS name\n   FROM c;" | " SELECT a.id,\n    a.name\n   FROM a\nUNION\n SELECT c.id,\n    c.note AS name\n   FROM c;"
| v51 | " SELECT a.id,\n    'a'::text AS kind,\n    NULL::text AS qty\n   FROM a\nUNION ALL\n SELECT c.id,\n    'b'::text AS kind,\n    NULL::text AS qty\n   FROM c\nUNION ALL\n SELECT b.id,\n    'c'::text AS kind,\n    'x'::text AS qty\n   FROM b\n  ORDER BY 2, 1 DESC\n LIMIT 5;" | " SELECT a.id,\n    'a'::text AS kind,\n    NULL::text AS qty\n   FROM a\nUNION ALL\n SELECT c.id,\n    'b'::text AS kind,\n    NULL::text AS qty\n   FROM c\nUNION ALL\n SELECT b.id,\n    'c'::text AS kind,\n    'x'::text AS qty\n   FROM b\n  ORDER BY 2, 1 DESC\n LIMIT 5;"
| v52 | " SELECT a.id,\n    NULL::integer AS qty\n   FROM a\nUNION ALL\n SELECT b.id,\n    (b.qty + 1) AS qty\n   FROM b;" | " SELECT a.id,\n    NULL::integer AS qty\n   FROM a\nUNION ALL\n SELECT b.id,\n    b.qty + 1 AS qty\n   FROM b;"
| v53 | "(\n         SELECT a.id\n           FROM a\n        UNION\n         SELECT b.id\n           FROM b\n) EXCEPT (\n         SELECT c.id\n           FROM c\n        INTERSECT ALL\n         SELECT 1 AS id\n);" | "(\n         SELECT a.id\n           FROM a\n        UNION\n         SELECT b.id\n           FROM b\n) EXCEPT (\n         SELECT c.id\n           FROM c\n        INTERSECT ALL\n         SELECT 1 AS id\n);"
| v54 | "( SELECT a.id\n   FROM a\n  ORDER BY a.id\n LIMIT 1)\nUNION ALL\n( SELECT b.id\n   FROM b\n  ORDER BY b.id\n LIMIT 1);" | "( SELECT a.id\n   FROM a\n  ORDER BY a.id\n LIMIT 1)\nUNION ALL\n( SELECT b.id\n   FROM b\n  ORDER BY b.id\n LIMIT 1);"
| v55 | " SELECT count(*) AS count\n   FROM ( SELECT a.id\n           FROM a\n        UNION\n         SELECT (b.id + 1)\n           FROM b) u;" | " SELECT count(*) AS count\n   FROM ( SELECT a.id\n           FROM a\n        UNION\n         SELECT b.id + 1\n           FROM b) u;"
| v56 | " SELECT to_jsonb(a.*) AS whole,\n    row_to_json(a.*) AS again,\n    json_build_object('id', id, 'name', name) AS part\n   FROM a;" | " SELECT to_jsonb(a.*) AS whole,\n    row_to_json(a.*) AS again,\n    json_build_object('id', id, 'name', name) AS part\n   FROM a;"
| v57 | " SELECT a.id,\n    COALESCE(json_agg(b.* ORDER BY b.id) FILTER (WHERE (b.id IS NOT NULL)), '[]'::json) AS lines\n   FROM (a\n     LEFT JOIN b ON ((b.a_id = a.id)))\n  GROUP BY a.id;" | " SELECT a.id,\n    COALESCE(json_agg(b.* ORDER BY b.id) FILTER (WHERE b.id IS NOT NULL), '[]'::json) AS lines\n   FROM a\n     LEFT JOIN b ON b.a_id = a.id\n  GROUP BY a.id;"
| v58 | " SELECT (made < (now() - '1 day'::interval)) AS is_old,\n    to_char(made, 'YYYY'::text) AS year,\n    age(made, made) AS age,\n    EXTRACT(epoch FROM made) AS seconds,\n    (CURRENT_DATE > made) AS is_past\n   FROM b;" | " SELECT made < (now() - '1 day'::interval) AS is_old,\n    to_char(made, 'YYYY'::text) AS year,\n    age(made, made) AS age,\n    EXTRACT(epoch FROM made) AS seconds,\n    CURRENT_DATE > made AS is_past\n   FROM b;"
| v59 | " SELECT id\n   FROM ONLY a\n FOR UPDATE OF a;" | " SELECT id\n   FROM ONLY a\n FOR UPDATE OF a;"
| v60 | " SELECT relname\n   FROM pg_class\n  WHERE ((oid = ('a'::regclass)::oid) AND (relkind = 'r'::\"char\"));" | " SELECT relname\n   FROM pg_class\n  WHERE oid = 'a'::regclass::oid AND relkind = 'r'::\"char\";"
| v61 | " SELECT id,\n    title\n   FROM v04\n  WHERE ((title)::text ~~ 'a%'::text);" | " SELECT id,\n    title\n   FROM v04\n  WHERE title::text ~~ 'a%'::text;"
| v62 | " SELECT \"Key\" AS \"select\",\n    1 AS \"?column?\"\n   FROM ( SELECT a.id AS \"Key\"\n           FROM a) \"Big Name\";" | " SELECT \"Key\" AS \"select\",\n    1 AS \"?column?\"\n   FROM ( SELECT a.id AS \"Key\"\n           FROM a) \"Big Name\";"
| v63 | " SELECT 1 AS n,\n    'a'::text AS t,\n    count(*) AS count\n   FROM a\n  GROUP BY 1::integer, 'a'::text\n  ORDER BY 1::integer, 'a'::text;" | " SELECT 1 AS n,\n    'a'::text AS t,\n    count(*) AS count\n   FROM a\n  GROUP BY 1::integer, 'a'::text\n  ORDER BY 1::integer, 'a'::text;"
| v64 | " SELECT COALESCE(name, 'none'::character varying) AS who,\n    (sum((price * (2)::numeric)) / (NULLIF(count(*), 0))::numeric) AS mean,\n    round(avg(price), 1) AS round,\n    (sum(id))::text AS sum\n   FROM a\n  GROUP BY COALESCE(name, 'none'::character varying)\n  ORDER BY COALESCE(name, 'none'::character varying);" | " SELECT COALESCE(name, 'none'::character varying) AS who,\n    sum(price * 2::numeric) / NULLIF(count(*), 0)::numeric AS mean,\n    round(avg(price), 1) AS round,\n    sum(id)::text AS sum\n   FROM a\n  GROUP BY (COALESCE(name, 'none'::character varying))\n  ORDER BY (COALESCE(name, 'none'::character varying));"
| v65 | " SELECT array_agg(DISTINCT name ORDER BY name) AS names,\n    string_agg(DISTINCT (name)::text, ','::text) AS line,\n    jsonb_object_agg(id, name) AS all_names,\n    (max(price))::double precision AS max\n   FROM a;" | " SELECT array_agg(DISTINCT name ORDER BY name) AS names,\n    string_agg(DISTINCT name::text, ','::text) AS line,\n    jsonb_object_agg(id, name) AS all_names,\n    max(price)::double precision AS max\n   FROM a;"
| v66 | " SELECT id,\n    jsonb_object_keys(extra) AS k,\n    generate_series(1, id) AS n,\n    unnest(ARRAY[1, 2]) AS unnest\n   FROM a;" | " SELECT id,\n    jsonb_object_keys(extra) AS k,\n    generate_series(1, id) AS n,\n    unnest(ARRAY[1, 2]) AS unnest\n   FROM a;"
| v67 | " SELECT first_value(qty) OVER w AS first_value,\n    lead(made) OVER w AS lead,\n    ntile(2) OVER w AS ntile,\n    avg(qty) OVER (ORDER BY made RANGE BETWEEN '1 day'::interval PRECEDING AND CURRENT ROW EXCLUDE TIES) AS avg\n   FROM b\n  WINDOW w AS (ORDER BY id);" | " SELECT first_value(qty) OVER w AS first_value,\n    lead(made) OVER w AS lead,\n    ntile(2) OVER w AS ntile,\n    avg(qty) OVER (ORDER BY made RANGE BETWEEN '1 day'::interval PRECEDING AND CURRENT ROW EXCLUDE TIES) AS avg\n   FROM b\n  WINDOW w AS (ORDER BY id);"
| v68 | " SELECT id,\n    ( SELECT max(x.qty) AS max\n           FROM b x\n          WHERE ((x.a_id = a.id) AND (x.qty > ( SELECT min(x_1.qty) AS min\n                   FROM b x_1\n                  WHERE (x_1.a_id IN ( SELECT a_1.id\n                           FROM a a_1\n                          WHERE (EXISTS ( SELECT c.id,\n                                    c.note\n                                   FROM c\n                                  WHERE\nCASE\n WHEN (c.id > 0) THEN true\n ELSE false\nEND)))))))) AS max\n   FROM a;" | " SELECT id,\n    ( SELECT max(x.qty) AS max\n           FROM b x\n          WHERE x.a_id = a.id AND x.qty > (( SELECT min(x_1.qty) AS min\n                   FROM b x_1\n                  WHERE (x_1.a_id IN ( SELECT a_1.id\n                           FROM a a_1\n                          WHERE (EXISTS ( SELECT c.id,\n                                    c.note\n                                   FROM c\n                                  WHERE\nCASE\n WHEN c.id > 0 THEN true\n ELSE false\nEND))))))) AS max\n   FROM a;"
| v69 | " WITH s AS (\n         SELECT b.a_id\n           FROM b\n        UNION\n         SELECT c.id\n           FROM c\n        )\n SELECT x.a_id,\n    y.a_id AS other\n   FROM s x,\n    s y\n  WHERE (x.a_id < y.a_id)\nUNION ALL\n( WITH z AS (\n         SELECT 1 AS k\n        )\n SELECT z.k AS a_id,\n    z.k AS other\n   FROM z);" | " WITH s AS (\n         SELECT b.a_id\n           FROM b\n        UNION\n         SELECT c.id\n           FROM c\n        )\n SELECT x.a_id,\n    y.a_id AS other\n   FROM s x,\n    s y\n  WHERE x.a_id < y.a_id\nUNION ALL\n( WITH z AS (\n         SELECT 1 AS k\n        )\n SELECT z.k AS a_id,\n    z.k AS other\n   FROM z);"
| v70 | " SELECT a.id,\n    (d.day)::date AS day\n   FROM a,\n    LATERAL generate_series(('2020-01-01'::date)::timestamp with time zone, '2020-01-02 00:00:00+00'::timestamp with time zone, '1 day'::interval) d(day),\n    LATERAL ( VALUES (a.id)) w(k);" | " SELECT a.id,\n    d.day::date AS day\n   FROM a,\n    LATERAL generate_series('2020-01-01'::date::timestamp with time zone, '2020-01-02 00:00:00+00'::timestamp with time zone, '1 day'::interval) d(day),\n    LATERAL ( VALUES (a.id)) w(k);"
| v71 | " SELECT id,\n    ((name)::text IN ( SELECT c.note\n           FROM c)) AS known,\n    (EXISTS ( SELECT 1)) AS yes,\n    ( SELECT 'a'::text) AS letter,\n    NULL::integer AS nothing,\n    (ROW(id, name))::text AS whole\n   FROM a;" | " SELECT id,\n    (name::text IN ( SELECT c.note\n           FROM c)) AS known,\n    (EXISTS ( SELECT 1)) AS yes,\n    ( SELECT 'a'::text) AS letter,\n    NULL::integer AS nothing,\n    ROW(id, name)::text AS whole\n   FROM a;"
| v72 | " SELECT b.id,\n    b.a_id,\n    b.qty,\n    b.made\n   FROM (b\n     JOIN a ON (((a.id = b.a_id) AND (a.name IS NOT NULL))))\n  WHERE false;" | " SELECT b.id,\n    b.a_id,\n    b.qty,\n    b.made\n   FROM b\n     JOIN a ON a.id = b.a_id AND a.name IS NOT NULL\n  WHERE false;"
| v73 | " SELECT id\n   FROM a\n  WHERE ((id = ANY (ARRAY( SELECT b.a_id\n           FROM b))) OR (id = ANY (( SELECT array_agg(c.id) AS array_agg\n           FROM c)::integer[])))\n  ORDER BY id;" | " SELECT id\n   FROM a\n  WHERE (id = ANY ((ARRAY( SELECT b.a_id\n           FROM b)))) OR (id = ANY ((( SELECT array_agg(c.id) AS array_agg\n           FROM c))::integer[]))\n  ORDER BY id;"
| v74 | " SELECT CURRENT_USER AS \"current_user\",\n    CURRENT_SCHEMA AS \"current_schema\",\n    (now())::date AS today,\n    length((name)::text) AS length,\n    ((extra -> 'k'::text) ->> 0) AS k,\n    (((extra ->> 'k'::text))::integer + 1) AS next\n   FROM a;" | " SELECT CURRENT_USER AS \"current_user\",\n    CURRENT_SCHEMA AS \"current_schema\",\n    now()::date AS today,\n    length(name::text) AS length,\n    (extra -> 'k'::text) ->> 0 AS k,\n    ((extra ->> 'k'::text)::integer) + 1 AS next\n   FROM a;"
| w1 | " SELECT a.id AS k,\n    a.name AS \"Label\"\n   FROM a\nUNION\n SELECT c.id AS k,\n    c.note AS \"Label\"\n   FROM c\n  ORDER BY 2;" | " SELECT a.id AS k,\n    a.name AS \"Label\"\n   FROM a\nUNION\n SELECT c.id AS k,\n    c.note AS \"Label\"\n   FROM c\n  ORDER BY 2;"
| w2 | " SELECT id AS k,\n    name\n   FROM a\n  ORDER BY id;" | " SELECT id AS k,\n    name\n   FROM a\n  ORDER BY id;"
SELECT pg_get_viewdef('v06'::regclass, 50), pg_get_viewdef('v11'::regclass, -1), view_definition FROM information_schema.views WHERE table_name = 'v04';
: pg_get_viewdef text | pg_get_viewdef text | view_definition character varying
| " SELECT id, upper(name::text) AS upper,\n    id + 1 AS next, name::text AS name,\n    price::integer AS whole\n   FROM a;" | " SELECT a.id, b.qty\n   FROM a, b\n  WHERE a.id = b.a_id;" | " SELECT id,\n    name AS title\n   FROM a\n  WHERE ((id > 1) AND ((name)::text <> ''::text));"
CREATE MATERIALIZED VIEW totals AS SELECT a_id, sum(qty) FROM b GROUP BY 1;
= SELECT 2
SELECT definition FROM pg_matviews;
: definition text
| " SELECT a_id,\n    sum(qty) AS sum\n   FROM b\n  GROUP BY a_id;"
-- Unquoted bodies.
CREATE FUNCTION f1(x int, y int) RETURNS int RETURN x + y * 2;
= CREATE FUNCTION
CREATE FUNCTION f2(x varchar) RETURNS text RETURN CASE WHEN x = '' THEN NULL ELSE lower(x) END;
= CREATE FUNCTION
CREATE FUNCTION f3(int, numeric DEFAULT 1, text DEFAULT 'a', int DEFAULT -1, date DEFAULT NULL) RETURNS bool RETURN $1 > $2;
= CREATE FUNCTION
CREATE FUNCTION f4(k int) RETURNS bigint RETURN (SELECT count(*) FROM b WHERE a_id = k AND qty > 0);
= CREATE FUNCTION
CREATE FUNCTION f5(k int) RETURNS SETOF a BEGIN ATOMIC SELECT * FROM a WHERE id > k ORDER BY name; END;
= CREATE FUNCTION
CREATE FUNCTION f6(k int) RETURNS int BEGIN ATOMIC SELECT 1; SELECT k + 1; END;
= CREATE FUNCTION
CREATE FUNCTION f7(k int, t text) RETURNS int BEGIN ATOMIC INSERT INTO c VALUES (k, t) RETURNING id; END;
= CREATE FUNCTION
CREATE FUNCTION f8(k int) RETURNS void BEGIN ATOMIC INSERT INTO c (id, note) VALUES (k, 'a'), (k + 1, DEFAULT) ON CONFLICT (id) DO UPDATE SET note = excluded.note || c.note WHERE c.id > 0; INSERT INTO c SELECT id + 10, 'b' FROM c ON CONFLICT DO NOTHING; END;
= CREATE FUNCTION
CREATE FUNCTION f9(k int) RETURNS void BEGIN ATOMIC UPDATE a SET name = 'x', price = price + k WHERE id = k; UPDATE b x SET qty = 0 FROM a WHERE a.id = x.a_id; DELETE FROM b USING a WHERE a.id = a_id AND name = 'x'; END;
= CREATE FUNCTION
SELECT proname, pg_get_function_arguments(oid), pg_get_function_sqlbody(oid) FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY 1;
: proname name | pg_get_function_arguments text | pg_get_function_sqlbody text
| f1 | x integer, y integer | RETURN (x + (y * 2))
| f2 | x character varying | RETURN CASE WHEN ((x)::text = ''::text) THEN NULL::text ELSE lower((x)::text) END
| f3 | integer, numeric DEFAULT 1, text DEFAULT 'a'::text, integer DEFAULT '-1'::integer, date DEFAULT NULL::date | RETURN (($1)::numeric > $2)
| f4 | k integer | RETURN (SELECT count(*) AS count FROM b WHERE ((b.a_id = f4.k) AND (b.qty > 0)))
| f5 | k integer | "BEGIN ATOMIC\n SELECT a.id,\n     a.name,\n     a.price,\n     a.extra\n    FROM a\n   WHERE (a.id > f5.k)\n   ORDER BY a.name;\nEND"
| f6 | k integer | "BEGIN ATOMIC\n SELECT 1;\n SELECT (k + 1);\nEND"
| f7 | k integer, t text | "BEGIN ATOMIC\n INSERT INTO c (id, note)\n   VALUES (f7.k, f7.t)\n   RETURNING c.id;\nEND"
| f8 | k integer | "BEGIN ATOMIC\n INSERT INTO c (id, note) VALUES (f8.k,'a'::text), ((f8.k + 1),DEFAULT) ON CONFLICT(id) DO UPDATE SET note = (excluded.note || c.note)\n   WHERE (c.id > 0);\n INSERT INTO c (id, note)  SELECT (c_1.id + 10),\n             'b'\n            FROM c c_1 ON CONFLICT DO NOTHING;\nEND"
| f9 | k integer | "BEGIN ATOMIC\n UPDATE a SET name = 'x'::character varying, price = (a.price + (f9.k)::numeric)\n   WHERE (a.id = f9.k);\n UPDATE b x SET qty = 0\n    FROM a\n   WHERE (a.id = x.a_id);\n DELETE FROM b\n    USING a\n   WHERE ((a.id = b.a_id) AND ((a.name)::text = 'x'::text));\nEND"
SELECT pg_get_functiondef('f1'::regproc), pg_get_functiondef('f5'::regproc);
: pg_get_functiondef text | pg_get_functiondef text
| "CREATE OR REPLACE FUNCTION public.f1(x integer, y integer)\n RETURNS integer\n LANGUAGE sql\nRETURN (x + (y * 2))\n" | "CREATE OR REPLACE FUNCTION public.f5(k integer)\n RETURNS SETOF a\n LANGUAGE sql\nBEGIN ATOMIC\n SELECT a.id,\n     a.name,\n     a.price,\n     a.extra\n    FROM a\n   WHERE (a.id > f5.k)\n   ORDER BY a.name;\nEND\n"
-- The names are the present ones, as the search path finds them.
ALTER TABLE a RENAME name TO label;
= ALTER TABLE
ALTER TABLE a ADD qty int;
= ALTER TABLE
ALTER TABLE b RENAME TO lines;
= ALTER TABLE
SET search_path = '';
= SET
SELECT viewname, definition FROM pg_views WHERE viewname IN ('v03', 'v09', 'v12', 'v14', 'v33', 'v39', 'v48') ORDER BY 1;
: viewname name | definition text
| v03 | " SELECT id,\n    label AS name,\n    price,\n    extra\n   FROM public.a;"
| v09 | " SELECT id,\n    label AS title\n   FROM public.a\n  ORDER BY label DESC, id, (lower((label)::text)), (id + 1) NULLS FIRST\n OFFSET 1\n LIMIT 10;"
| v12 | " SELECT a.id,\n    lines.qty\n   FROM (public.a\n     JOIN public.lines ON ((a.id = lines.a_id)));"
| v14 | " SELECT a.id,\n    a.label AS name,\n    a.price,\n    a.extra,\n    c.note\n   FROM (public.a\n     JOIN public.c USING (id));"
| v33 | " SELECT id\n   FROM public.a\n  WHERE ((id IN ( SELECT lines.a_id\n           FROM public.lines)) AND (NOT ((label)::text IN ( SELECT c.note\n           FROM public.c))) AND (price > ALL ( SELECT 0)));"
| v39 | " SELECT a.id,\n    l.qty\n   FROM (public.a\n     LEFT JOIN LATERAL ( SELECT lines.qty\n           FROM public.lines\n          WHERE (lines.a_id = a.id)\n          ORDER BY lines.id\n         LIMIT 1) l ON (true));"
| v48 | " WITH x(k) AS MATERIALIZED (\n         SELECT a_1.id\n           FROM public.a a_1\n        ), y AS (\n         SELECT (x.k + 1) AS k\n           FROM x\n        )\n SELECT a.label AS name\n   FROM (public.a\n     JOIN y ON ((y.k = a.id)));"
-- Extensions, and the operators, types and collations of users.
RESET search_path;
= RESET
CREATE EXTENSION citext;
= CREATE EXTENSION
CREATE EXTENSION hstore;
= CREATE EXTENSION
CREATE EXTENSION pg_trgm;
= CREATE EXTENSION
CREATE SCHEMA other;
= CREATE SCHEMA
CREATE TYPE other."Kind" AS ENUM ('a', 'b');
= CREATE TYPE
CREATE COLLATION other.bytes FROM "C";
= CREATE COLLATION
CREATE FUNCTION other.near(bigint, text) RETURNS bool IMMUTABLE RETURN $1 > length($2);
= CREATE FUNCTION
CREATE OPERATOR <~> (LEFTARG = bigint, RIGHTARG = text, FUNCTION = other.near);
= CREATE OPERATOR
CREATE TABLE other.e (id int, mail citext, h hstore, k other."Kind", v varchar(9), at timestamptz, t time, list varchar(9)[]);
= CREATE TABLE
CREATE VIEW x1 AS SELECT mail = 'a' AS a, h -> 'k' AS b, h ? v AS c, lower(mail), v % 'abc' AS d, similarity(v, 'a'), mail::text AS e FROM other.e;
= CREATE VIEW
CREATE VIEW x2 AS SELECT id <~> v AS a, other.near(id, 'a'), k = 'a' AS b, v::other."Kind" AS c, v COLLATE other.bytes AS d FROM other.e ORDER BY v COLLATE "C";
= CREATE VIEW
CREATE VIEW x3 AS SELECT at > '2020-01-01 00:00+00' AS a, t + '1 hour' AS b, list @> ARRAY['a']::varchar[] AS c, 'a' = ANY (list) AS d, list[1] || 'x' AS e, at AT TIME ZONE v AS f, (id + 1)::varchar(3) AS g, 2147483648 - -2147483648 AS h FROM other.e;
= CREATE VIEW
SELECT viewname, definition, pg_get_viewdef(viewname::text, true) FROM pg_views WHERE viewname LIKE 'x_' ORDER BY 1;
: viewname name | definition text | pg_get_viewdef text
| x1 | " SELECT (mail = 'a'::citext) AS a,\n    (h -> 'k'::text) AS b,\n    (h ? (v)::text) AS c,\n    lower((mail)::text) AS lower,\n    ((v)::text % 'abc'::text) AS d,\n    similarity((v)::text, 'a'::text) AS similarity,\n    (mail)::text AS e\n   FROM other.e;" | " SELECT mail = 'a'::citext AS a,\n    h -> 'k'::text AS b,\n    h ? v::text AS c,\n    lower(mail::text) AS lower,\n    v::text % 'abc'::text AS d,\n    similarity(v::text, 'a'::text) AS similarity,\n    mail::text AS e\n   FROM other.e;"
| x2 | " SELECT ((id)::bigint <~> (v)::text) AS a,\n    other.near((id)::bigint, 'a'::text) AS near,\n    (k = 'a'::other.\"Kind\") AS b,\n    (v)::other.\"Kind\" AS c,\n    (v COLLATE other.bytes) AS d\n   FROM other.e\n  ORDER BY (v COLLATE \"C\");" | " SELECT id::bigint <~> v::text AS a,\n    other.near(id::bigint, 'a'::text) AS near,\n    k = 'a'::other.\"Kind\" AS b,\n    v::other.\"Kind\" AS c,\n    v COLLATE other.bytes AS d\n   FROM other.e\n  ORDER BY (v COLLATE \"C\");"
| x3 | " SELECT (at > '2020-01-01 00:00:00+00'::timestamp with time zone) AS a,\n    (t + '01:00:00'::interval) AS b,\n    (list @> ARRAY['a'::character varying]) AS c,\n    ('a'::text = ANY ((list)::text[])) AS d,\n    ((list[1])::text || 'x'::text) AS e,\n    (at AT TIME ZONE v) AS f,\n    ((id + 1))::character varying(3) AS g,\n    ('2147483648'::bigint - '-2147483648'::integer) AS h\n   FROM other.e;" | " SELECT at > '2020-01-01 00:00:00+00'::timestamp with time zone AS a,\n    t + '01:00:00'::interval AS b,\n    list @> ARRAY['a'::character varying] AS c,\n    'a'::text = ANY (list::text[]) AS d,\n    list[1]::text || 'x'::text AS e,\n    (at AT TIME ZONE v) AS f,\n    ((id + 1))::character varying(3) AS g,\n    '2147483648'::bigint - '-2147483648'::integer AS h\n   FROM other.e;"
SET search_path = '';
= SET
SET TimeZone = 'Asia/Tokyo';
= SET
SELECT pg_get_viewdef(oid) FROM pg_class WHERE relname LIKE 'x_' ORDER BY relname;
: pg_get_viewdef text
| " SELECT (mail OPERATOR(public.=) 'a'::public.citext) AS a,\n    (h OPERATOR(public.->) 'k'::text) AS b,\n    (h OPERATOR(public.?) (v)::text) AS c,\n    lower((mail)::text) AS lower,\n    ((v)::text OPERATOR(public.%) 'abc'::text) AS d,\n    public.similarity((v)::text, 'a'::text) AS similarity,\n    (mail)::text AS e\n   FROM other.e;"
| " SELECT ((id)::bigint OPERATOR(public.<~>) (v)::text) AS a,\n    other.near((id)::bigint, 'a'::text) AS near,\n    (k = 'a'::other.\"Kind\") AS b,\n    (v)::other.\"Kind\" AS c,\n    (v COLLATE other.bytes) AS d\n   FROM other.e\n  ORDER BY (v COLLATE \"C\");"
| " SELECT (at > '2020-01-01 09:00:00+09'::timestamp with time zone) AS a,\n    (t + '01:00:00'::interval) AS b,\n    (list @> ARRAY['a'::character varying]) AS c,\n    ('a'::text = ANY ((list)::text[])) AS d,\n    ((list[1])::text || 'x'::text) AS e,\n    (at AT TIME ZONE v) AS f,\n    ((id + 1))::character varying(3) AS g,\n    ('2147483648'::bigint - '-2147483648'::integer) AS h\n   FROM other.e;"

-- The only relation of a view is named where an output would capture a key.
RESET search_path;
= RESET
CREATE TABLE old (x int, y int);
= CREATE TABLE
CREATE VIEW swapped AS SELECT DISTINCT ON (old.x) x AS y, y AS x FROM old GROUP BY old.x, old.y ORDER BY old.x, 2;
= CREATE VIEW
CREATE VIEW relabeled (y) AS SELECT x + 1 FROM old ORDER BY y, x;
= CREATE VIEW
SELECT pg_get_viewdef('swapped'), pg_get_viewdef('relabeled');
: pg_get_viewdef text | pg_get_viewdef text
| " SELECT DISTINCT ON (old.x) x AS y,\n    y AS x\n   FROM old\n  GROUP BY x, y\n  ORDER BY old.x, old.y;" | " SELECT (x + 1) AS y\n   FROM old\n  ORDER BY old.y, x;"
