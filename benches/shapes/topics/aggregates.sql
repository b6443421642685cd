-- Counts, extremes and small reports.

-- name: max_id
select max(id) from order_items;

-- name: next_number
select coalesce(max(line), 0) + 1 from order_items where order_id = $order;

-- name: min_and_max
select min(created_at), max(created_at) from orders;

-- name: extremes_of_two_indexes
select min(id), max(total), max(shipped_at) from orders;

-- name: max_on_descending_index
select max(created_at) from customers;

-- name: max_under_prefix
-- with: [1]
select max(created_at) from orders where customer_id = $1;

-- name: min_under_enum
select min(created_at) from orders where status = 'delivered';

-- name: max_below_bound
select max(created_at) from events where created_at < '2024-06-01';

-- name: min_of_nullable
select min(last_login_at) from customers;

-- name: max_text
select max(reference) from payments where provider = 'card';

-- name: max_expression
select max(lower(email)) from customers;

-- name: max_with_unindexed_filter
select max(id) from orders where is_gift;

-- name: max_on_partial_index
select max(created_at) from payments where state = 'failed';

-- name: row_with_max
select * from orders where total = (select max(total) from orders);

-- name: count_all
select count(*) as "__count" from orders;

-- name: count_largest
select count(*) from order_items;

-- name: count_busy_product
-- with: [1]
select count(*) from order_items where product_id = $1;

-- name: count_key_column
select count(o1_0.id) from orders o1_0 where o1_0.customer_id = 1;

-- name: count_month
select count(*) from orders where created_at >= '2024-03-01' and created_at < '2024-04-01';

-- name: count_enum
select count(*) from orders where status = 'cancelled';

-- name: count_null
select count(*) from orders where shipped_at is null;

-- name: count_not_deleted
select count(*) from customers where deleted_at is null;

-- name: count_partial
select count(*) from orders where coupon is not null;

-- name: count_wrapped
select count(*) as count_1 from (select id, status, total, created_at from orders where customer_id = 2) as anon_1;

-- name: count_wrapped_sorted
select count(*) from (select id from reviews where product_id = 1 order by created_at desc offset 0) as sub;

-- name: count_distinct_in_range
select count(distinct customer_id) from orders where created_at >= '2024-12-24';

-- name: count_by_status
select status, count(*) from orders group by status;

-- name: count_by_parent
select product_id, count(*) from reviews where product_id in ($products_100) group by product_id;

-- name: cache_key
select count(*) as size, max(updated_at) as timestamp from orders where customer_id = 30;

-- name: order_sum
-- with: [$order]
select sum(quantity * unit_price) from order_items where order_id = $1;

-- name: filtered_sums
select count(*) filter (where status = 'delivered'), sum(case when is_gift then total else 0 end)
from orders where customer_id = 5;

-- name: daily_revenue
select date_trunc('day', created_at), sum(total) from orders where created_at >= '2024-12-17' group by 1 order by 1;

-- name: rating_histogram
select rating, count(*) from reviews where product_id = 2 and is_approved group by rating order by rating desc;

-- name: price_bounds
select min(price), max(price) from products where category_id = 1;

-- name: brand_facet
select brand, count(*) from products where category_id in (20, 21, 22) group by brand order by 2 desc, 1 limit 10;

-- name: top_customers
select customer_id, sum(total) from orders group by customer_id order by 2 desc, 1 limit 10;

-- name: duplicates
select phone from customers where phone is not null group by phone having count(*) > 1;

-- name: having_on_key
select order_id, count(*) from order_items group by order_id having order_id = $order;

-- name: distinct_values
select distinct country from customers order by country;

-- name: running_total
select id, sum(total) over (order by created_at) from orders where customer_id = 30 order by created_at;
