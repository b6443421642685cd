-- Subqueries, WITH queries and views.

-- name: in_selective
select * from order_items where order_id in (select u0.id from orders u0 where u0.customer_id = $customer);

-- name: in_nested
select id from products where id in (select product_id from order_items where order_id in (
    select id from orders where customer_id in (select id from customers where email = '$email')));

-- name: in_limited
select id from order_items where order_id in (select id from orders order by created_at desc limit 10);

-- name: in_large_for_few_rows
select id from customers where id in ($customers_20) and id in (select customer_id from orders);

-- name: in_large_page
select id from products where id in (select product_id from order_items) order by id desc limit 20;

-- name: in_union
select id from customers where id in (
    select customer_id from orders where id = $order union select customer_id from reviews where product_id = $product);

-- name: in_grouped
select id from orders where id in (
    select max(id) from orders where customer_id in ($customers_20) group by customer_id);

-- name: in_pairs
select * from stock where (warehouse_id, product_id) in (select 1, product_id from order_items where order_id = $order);

-- name: any_array_subquery
select id from orders where id = any(array(select order_id from order_items where product_id = $product));

-- name: not_in_small
select id from products where category_id = 50 and id not in (select product_id from product_tags where tag_id = 2);

-- name: equals_scalar
select id from orders where customer_id = (select id from customers where email = '$email');

-- name: exists_page
select id from customers c where exists (select 1 as a from orders u0 where u0.customer_id = c.id limit 1)
order by id desc limit 20;

-- name: exists_selective_inside
select id from orders o where exists (select 1 from order_items i where i.order_id = o.id and i.product_id = $product);

-- name: exists_for_one_row
-- with: [1]
select exists (select 1 from order_items i where i.product_id = p.id) from products p where p.id = $1;

-- name: not_exists_page
select id from customers c where not exists (select 1 from orders o where o.customer_id = c.id) order by id limit 20;

-- name: not_exists_count
select count(*) from products p where not exists (select 1 from reviews r where r.product_id = p.id);

-- name: exists_or_exists
select count(*) from customers c
where exists (select 1 from orders o where o.customer_id = c.id and o.status = 'refunded')
or exists (select 1 from reviews r where r.customer_id = c.id and r.product_id = 3);

-- name: exists_or_exists_unindexed
select count(*) from products p
where exists (select 1 from events e where e.subject_id = p.id and e.action = 'destroy' and e.actor_id = 1)
or exists (select 1 from jobs j where j.attempts = p.id and j.state = 'running');

-- name: column_or_exists
select id from orders o where customer_id = 30
and (is_gift or exists (select 1 from payments p where p.order_id = o.id and p.state = 'failed'));

-- name: in_or_in
select count(*) from customers where id in (select customer_id from orders where status = 'pending')
or id in (select customer_id from reviews where product_id = 5);

-- name: exists_in_case
select id, case when exists (select 1 from reviews r where r.product_id = p.id and r.rating = 1) then 1 else 0 end
from products p where category_id = 100;

-- name: every_child
select id from orders o where customer_id = 30
and o.id not in (select i.order_id from order_items i where not (i.quantity < 3) and i.order_id is not null
    and i.order_id = o.id);

-- name: relation_filter
select id from orders where (id) in (
    select t0.id from orders t0 inner join customers j0 on j0.id = t0.customer_id
    where j0.email = '$email' and t0.id is not null);

-- name: count_per_row
select id, (select count(*) from order_items i where i.order_id = o.id) from orders o order by created_at desc limit 25;

-- name: latest_per_row
select id, (select u0.total from orders u0 where u0.customer_id = c.id order by u0.created_at desc limit 1)
from customers c order by id limit 50;

-- name: max_per_row
select id, (select max(created_at) from reviews r where r.product_id = p.id) from products p where id <= 50;

-- name: grouped_per_row
select id, coalesce((select sum(u0.quantity) from stock u0 where u0.product_id = p.id group by u0.product_id), 0)
from products p where category_id = 100;

-- name: per_row_after_sort
select id, (select count(*) from order_items i where i.product_id = p.id) from products p
order by length(description), id limit 10;

-- name: filter_by_child_count
select id from orders o where customer_id = 30 and (select count(*) from order_items where order_id = o.id) > 4;

-- name: greatest_per_group
select id from orders o where customer_id in ($customers_20)
and created_at = (select max(created_at) from orders where customer_id = o.customer_id);

-- name: top_per_group
select id from (select id, row_number() over (partition by product_id order by created_at desc) as n
    from reviews where product_id in ($products_20)) "qualify" where n <= 3;

-- name: joined_counts
select c.id, coalesce(n.orders, 0) from customers c
left join (select customer_id, count(*) as orders from orders group by customer_id) n on n.customer_id = c.id
where c.id = $customer;

-- name: cte_filtered_outside
with sales as (select * from order_items) select * from sales where order_id = $order;

-- name: cte_used_twice
with mine as (select id, total from orders where customer_id = 30)
select count(*), (select max(total) from mine) from mine join order_items i on i.order_id = mine.id;

-- name: grouped_view
select * from customer_totals where customer_id = $customer;

-- name: grouped_view_prepared
-- with: [$order]
select * from order_totals where order_id = $1;

-- name: grouped_view_list
select * from order_totals where order_id in ($orders_100);

-- name: grouped_view_range
select * from order_totals where order_id between $order and $order + 50 and lines > 2;

-- name: grouped_view_page
select * from order_totals order by order_id limit 20;

-- name: grouped_view_joined
select o.id, t.amount from orders o join order_totals t on t.order_id = o.id where o.id = $order;

-- name: grouped_view_per_row
select id, (select spent from customer_totals t where t.customer_id = c.id) from customers c where phone = '$phone';

-- name: grouped_join_view
select * from product_ratings where id = $product;

-- name: grouped_join_view_by_category
select * from product_ratings where category_id = 150;

-- name: filtered_view
select id from active_customers where lower(email) = '$lower_email';

-- name: join_view
select * from order_details where email = '$email';

-- name: join_view_page
select * from order_details order by created_at desc limit 20;

-- name: union_view
select * from customer_activity where customer_id = $customer order by created_at desc, kind limit 20;

-- name: union_view_joined
select a.kind, a.id from customers c join customer_activity a on a.customer_id = c.id where c.email = '$email';

-- name: distinct_on_view
select * from latest_orders where customer_id = $customer;

-- name: window_view
select * from numbered_orders where customer_id = $customer and nth <= 2;

-- name: except_lookups
select product_id from reviews where customer_id = 30 except select product_id from product_tags where tag_id = 100;
