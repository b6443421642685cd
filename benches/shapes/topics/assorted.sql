-- Less common ways to write a filter, a join, a page or a change.

-- name: boolean_is_true
select id from customers where is_staff is true;

-- name: boolean_wrapped_comparison
select id from orders where (customer_id = $customer) = true;

-- name: double_negation
select id from orders where not (customer_id <> $customer or is_gift);

-- name: not_is_not_null
select id from customers where not (last_login_at is not null);

-- name: not_between
select id from orders where created_at not between '2024-01-01 03:00' and '2024-12-30 21:00';

-- name: null_safe_equality
-- with: ["$phone"]
select id from customers where (phone = $1 or (phone is null and $1::text is null));

-- name: constant_case
select id from orders where case when 1 = 1 then customer_id = $customer else true end;

-- name: coalesced_parameter
-- with: [null]
select id from orders where id > coalesce($1::bigint, 0) order by id limit 20;

-- name: optional_cursor
-- with: [$order]
select id from orders where ($1::bigint is null or id < $1) order by id desc limit 20;

-- name: setting_as_key
select id from orders where customer_id = coalesce(nullif(current_setting('app.customer', true), ''), '30')::bigint;

-- name: bound_from_date_trunc
-- with: ["2024-05-05 13:14"]
select count(*) from events where created_at >= date_trunc('hour', $1::timestamptz)
and created_at < date_trunc('hour', $1::timestamptz) + interval '1 hour';

-- name: bound_without_time_zone
select id from events where created_at between '2024-05-05 10:00'::timestamp and '2024-05-05 11:00'::timestamp;

-- name: bound_from_epoch
-- with: [1735560000]
select id from orders where created_at > to_timestamp($1);

-- name: integer_for_numeric
-- with: [2990]
select id from orders where total >= $1::integer;

-- name: numeric_with_more_digits
select id from orders where total > 2990.12345;

-- name: key_beyond_its_type
select id from products where id = 99999999999 or id = $product;

-- name: redundant_bounds
select id from order_items where id > 5 and id >= $item and id < 99999999 and id <= $item + 10;

-- name: contradictory_bounds
select id from orders where customer_id = 1 and customer_id = 2;

-- name: two_lists_on_one_column
select id from orders where id in ($orders_1000) and id in ($orders_20);

-- name: list_with_exclusions
select id from orders where customer_id = 1 and id not in ($orders_1000);

-- name: all_array
-- with: ["{$orders_1000}"]
select count(*) from orders where customer_id = 1 and id <> all($1::bigint[]);

-- name: any_split_string
-- with: ["3,5,$order"]
select id from orders where id = any(string_to_array($1, ',')::bigint[]);

-- name: empty_array
-- with: ["{}"]
select id from order_items where order_id = any($1::bigint[]);

-- name: list_of_expressions
select id from orders where id in ($order + 1, $order * 1, abs(-7));

-- name: list_of_subqueries
select id from orders where id in ((select min(id) from orders), (select max(id) from orders));

-- name: constant_in_columns
select id from customers where 30 in (id, referrer_id);

-- name: chunked_lists
select count(*) from order_items where order_id in ($orders_1000) or order_id in ($products_1000);

-- name: triples
select id from jobs where (state, queue, id) in (('available', 'default', $job), ('completed', 'mail', 10));

-- name: row_range
select id from order_items where (order_id, line) >= ($order, 3) and (order_id, line) < ($order + 5, 2);

-- name: regex_prefix
select id from products where sku ~ '^sku-00007';

-- name: starts_with_function
select id from customers where starts_with(email, 'Anna.16');

-- name: like_with_escape
select id from customers where email like 'Anna\_16%';

-- name: like_inner_wildcard
select id from customers where email like 'Anna.1_0@%.com';

-- name: second_column_only
select id from payments where reference = '$reference';

-- name: skipped_middle_column
select id from events where subject_type = 'Product' and created_at >= '2024-12-30';

-- name: enum_range
select count(*) from orders where status > 'cancelled';

-- name: enum_inequality_page
select id from orders where status <> 'delivered' order by created_at desc limit 20;

-- name: sort_by_alias_and_constant
select id as pk, 1 as one from order_items order by 2, pk desc limit 10;

-- name: sort_past_unique_key
select id from customers order by email, last_name desc, id limit 20;

-- name: sort_nulls_first_descending
select id from customers order by last_login_at desc nulls first, id limit 20;

-- name: sort_nulls_last_on_required
select id from orders where customer_id = 1 order by created_at desc nulls first limit 5;

-- name: sort_by_list_position
select id from products where id in ($products_20) order by array_position(array[$products_20], id);

-- name: with_ties
select id from products order by price desc fetch first 5 rows with ties;

-- name: limit_zero
select * from order_items i join orders o on o.id = i.order_id order by unit_price limit 0;

-- name: limit_from_subquery
select id from orders order by created_at limit (select count(*) from tags where id < 10);

-- name: reversed_last_page
select * from (select id, created_at from events order by created_at desc limit 30) last order by created_at;

-- name: previous_and_next
select (select max(id) from orders where id < $order), (select min(id) from orders where id > $order);

-- name: nearest_value
(select price from products where price >= 300 order by price limit 1)
union all (select price from products where price < 300 order by price desc limit 1);

-- name: deferred_join
select o.* from orders o join (select id from orders order by created_at desc limit 20 offset 5000) page using (id);

-- name: batch_boundary
select id from order_items where id >= $item order by id limit 1 offset 1000;

-- name: batch_maximum
select max(id) from (select id from events where id > 500 order by id limit 1000) batch;

-- name: lag_page
select id, total - lag(total) over (order by created_at) from orders order by created_at limit 20;

-- name: row_number_filter
select id from (select id, row_number() over (order by created_at desc) as n from orders) numbered where n <= 20;

-- name: skip_scan
with recursive seen as ((select provider from payments order by provider limit 1) union all
    select (select provider from payments where provider > seen.provider order by provider limit 1) from seen
    where provider is not null)
select provider from seen where provider is not null;

-- name: ancestors
with recursive up as (select id, referrer_id from customers where id = $customer
    union select c.id, c.referrer_id from up join customers c on c.id = up.referrer_id)
select id from up;

-- name: calendar_join
select day, count(o.id) from generate_series(timestamptz '2024-03-01', '2024-03-07', interval '1 day') day
left join orders o on o.created_at >= day and o.created_at < day + interval '1 day' group by day order by day;

-- name: missing_ids
select n from generate_series($order, $order + 200) n where not exists (select 1 from payments where order_id = n);

-- name: ids_from_json
-- with: ["[$orders_20]"]
select o.id from jsonb_array_elements_text($1::jsonb) e join orders o on o.id = e::bigint;

-- name: key_from_json
select o.status from jobs j join orders o on o.id = (j.args ->> 'order')::bigint where j.locked_by = 'worker-3';

-- name: join_on_computed_key
select b.id from orders a join orders b on b.id = a.id + 1 where a.customer_id = 30;

-- name: join_on_coalesce
select r.email from customers c join customers r on r.id = coalesce(c.referrer_id, c.id) where c.id in ($customers_20);

-- name: join_on_list
select c.id from orders o join customers c on c.id in (o.customer_id, o.address_id) where o.id = $order;

-- name: join_on_array
select p.name from (select array_agg(product_id) as ids from order_items where order_id = $order) bought
join products p on p.id = any(bought.ids);

-- name: join_on_subquery
select c.id, o.total from customers c left join orders o on o.id = (
    select id from orders where customer_id = c.id order by created_at desc limit 1) where c.id in ($customers_20);

-- name: join_on_path
select p.id from categories top join categories c on c.path like top.path || '/%'
join products p on p.category_id = c.id where top.slug = 'category-30';

-- name: latest_by_anti_join
select a.id from reviews a left join reviews b on b.product_id = a.product_id and b.created_at > a.created_at
where a.product_id = $product and b.id is null;

-- name: full_join_of_lookups
select coalesce(a.product_id, b.product_id) from (select product_id from order_items where order_id = $order) a
full join (select product_id from reviews where customer_id = $customer) b on a.product_id = b.product_id;

-- name: parameters_in_cte
with wanted as (select $customer::bigint as customer, timestamptz '2024-06-01' as since)
select o.id from orders o cross join wanted where o.customer_id = wanted.customer and o.created_at > wanted.since;

-- name: materialized_keys
with keys as materialized (select id from orders where coupon = 'SAVE250')
select sum(quantity) from order_items where order_id in (select id from keys);

-- name: not_materialized_twice
with sales as not materialized (select * from order_items)
select a.id, b.id from sales a join sales b on b.order_id = a.order_id where a.id = $item;

-- name: ten_tables
select i.id, c.email, r.email, a.city, k.slug, up.slug, s.quantity, y.state from order_items i
join orders o on o.id = i.order_id join customers c on c.id = o.customer_id
left join customers r on r.id = c.referrer_id left join addresses a on a.id = o.address_id
join products p on p.id = i.product_id join categories k on k.id = p.category_id
left join categories up on up.id = k.parent_id left join stock s on s.product_id = p.id and s.warehouse_id = 1
left join payments y on y.order_id = o.id where o.public_id = '$order_uuid';

-- name: two_collections
select count(distinct o.id), count(distinct r.id) from customers c left join orders o on o.customer_id = c.id
left join reviews r on r.customer_id = c.id where c.id = 100;

-- name: filter_in_left_join
select p.id, r.id from products p left join reviews r on r.product_id = p.id and r.customer_id = $customer
where p.id <= 10;

-- name: unused_grouped_join
select c.email from customers c left join customer_totals t on t.customer_id = c.id order by c.id limit 10;

-- name: lateral_aggregate
select o.id, t.amount from orders o, lateral (select sum(unit_price) as amount from order_items where order_id = o.id) t
order by o.id desc limit 20;

-- name: lateral_into_view
select c.id, t.spent from customers c left join lateral (select * from customer_totals where customer_id = c.id) t on true
where c.id in ($customers_20);

-- name: lateral_per_queue
select q.name, j.id from (values ('default'), ('mail'), ('billing')) q (name) cross join lateral (
    select id from jobs where state = 'available' and queue = q.name order by id limit 2) j;

-- name: array_per_row
select id, array(select tag_id from product_tags where product_id = p.id order by tag_id) from products p
order by price desc, id limit 24;

-- name: nested_exists
select id from customers c where c.id in ($customers_100) and exists (select 1 from orders o where o.customer_id = c.id
    and exists (select 1 from order_items i where i.order_id = o.id and i.product_id = 1));

-- name: exists_with_inequality
select id from orders o where id between $order and $order + 100
and not exists (select 1 from orders e where e.customer_id = o.customer_id and e.created_at < o.created_at);

-- name: exists_with_having
select id from customers c where id in ($customers_100)
and exists (select 1 from orders where customer_id = c.id group by customer_id having count(*) > 2);

-- name: exists_union
select exists (select 1 from orders where customer_id = 1 union all select 1 from reviews where customer_id = 1);

-- name: uncorrelated_guard
select id from order_items where exists (select 1 from tags where name = 'none') order by unit_price, id limit 5;

-- name: greater_than_all
select id from products where category_id = 100 and price > all (select price from products where category_id = 199);

-- name: in_as_column
select id, id in (select product_id from reviews where customer_id = 30) from products order by id limit 50;

-- name: division
select product_id from product_tags where tag_id in (2, 40) group by product_id having count(*) = 2;

-- name: intersect_lookups
select customer_id from orders where coupon = 'SAVE1' intersect select customer_id from reviews where product_id = 2;

-- name: filter_over_union
select * from (select customer_id from orders union select customer_id from reviews) buyers where customer_id = $customer;

-- name: filter_over_distinct
select * from (select distinct order_id, product_id from order_items) pairs where order_id = $order;

-- name: max_over_union_view
select max(id) from customer_activity;

-- name: max_of_view_over_view
select max(created_at) from (select * from active_customers) active;

-- name: rollup_of_one_customer
select status, is_gift, sum(total) from orders where customer_id = 30 group by rollup (status, is_gift);

-- name: median_of_product
select percentile_disc(0.5) within group (order by unit_price) from order_items where product_id = 100;

-- name: update_by_max
update orders set is_gift = true where id = (select max(id) from orders where customer_id = 1);

-- name: update_from_grouped
update orders o set total = t.amount from (select order_id, sum(unit_price) as amount from order_items
    where order_id in ($orders_20) group by order_id) t where t.order_id = o.id;

-- name: update_from_arrays
-- with: ["{$products_20}", "{$customers_20}"]
update stock s set quantity = v.quantity from unnest($1::int[], $2::int[]) v (product, quantity)
where s.product_id = v.product and s.warehouse_id = 2;

-- name: update_row_from_subquery
update orders o set (total, lock_version) = (select sum(unit_price), count(*) from order_items where order_id = o.id)
where id = $order;

-- name: update_with_old_value
update stock s set quantity = 0 from (select * from stock where product_id = $product for update) old
where (s.warehouse_id, s.product_id) = (old.warehouse_id, old.product_id) returning old.quantity;

-- name: upsert_on_partial_index
insert into addresses values (-1, $customer, 'Oslo', '10001', true)
on conflict (customer_id) where is_default do update set city = excluded.city returning id;

-- name: delete_all_but_newest
delete from events where actor_id = 5 and id not in (select id from events where actor_id = 5 order by id desc limit 10);

-- name: delete_duplicates
delete from reviews a using reviews b
where a.customer_id = 30 and b.customer_id = a.customer_id and b.rating = a.rating and a.id < b.id;

-- name: read_own_changes
update orders set total = 9999 where customer_id = $customer;
select count(*) from orders where total > 5000;
select id from orders order by total desc, id limit 3;
