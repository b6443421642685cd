create unique index customers_public_id on customers (public_id);
create unique index customers_email on customers (email);
create index customers_lower_email on customers (lower(email));
create index customers_phone on customers (phone);
create index customers_name on customers (last_name, first_name);
create index customers_referrer on customers (referrer_id);
create index customers_newest on customers (created_at desc);
create index customers_last_login on customers (last_login_at);
create index customers_deleted on customers (deleted_at);
create index customers_staff on customers (last_name) where is_staff;
create index addresses_customer on addresses (customer_id);
create index addresses_postal_code on addresses (postal_code);
create unique index addresses_default on addresses (customer_id) where is_default;
create index categories_parent on categories (parent_id);
create unique index categories_slug on categories (slug);
create unique index products_sku on products (sku);
create index products_upper_sku on products (upper(sku));
create index products_category_price on products (category_id, price);
create index products_price on products (price);
create index products_name on products (name);
create index products_brand_lower_name on products (brand, lower(name));
create index products_published on products (created_at desc) where is_published;
create unique index tags_name on tags (name);
create index product_tags_tag on product_tags (tag_id);
create index stock_product on stock (product_id);
create index stock_free on stock ((quantity - reserved));
create unique index orders_public_id on orders (public_id);
create index orders_customer_newest on orders (customer_id, created_at desc);
create index orders_created on orders (created_at);
create index orders_status_created on orders (status, created_at);
create index orders_coupon on orders (coupon) where coupon is not null;
create index orders_shipped on orders (shipped_at);
create index orders_address on orders (address_id);
create index orders_total on orders (total);
create index orders_updated on orders (updated_at, id);
create unique index order_items_line on order_items (order_id, line);
create index order_items_product on order_items (product_id);
create index payments_order on payments (order_id);
create unique index payments_reference on payments (provider, reference);
create index payments_failed on payments (created_at) where state = 'failed';
create index reviews_product_newest on reviews (product_id, created_at desc);
create index reviews_product_best on reviews (product_id, rating desc, id) where is_approved;
create index reviews_customer on reviews (customer_id);
create index events_subject on events (subject_type, subject_id, created_at);
create index events_created on events (created_at);
create index events_actor on events (actor_id);
create index sessions_expiry on sessions (expires_at);
create index sessions_customer on sessions (customer_id);
create index jobs_priority on jobs (priority, run_at) where finished_at is null;
create index jobs_available on jobs (queue, priority desc, run_at, id) where state = 'available';
create index jobs_state on jobs (state, queue, id);
create index jobs_run_at on jobs (run_at);
create index jobs_finished on jobs (finished_at) where finished_at is not null;
create index jobs_worker on jobs (locked_by) where locked_by is not null;
create unique index jobs_unique_key on jobs (unique_key);
alter table customers add foreign key (referrer_id) references customers on delete set null;
alter table addresses add foreign key (customer_id) references customers on delete cascade;
alter table categories add foreign key (parent_id) references categories;
alter table products add foreign key (category_id) references categories;
alter table product_tags add foreign key (product_id) references products on delete cascade;
alter table product_tags add foreign key (tag_id) references tags on delete cascade;
alter table stock add foreign key (product_id) references products on delete cascade;
alter table orders add foreign key (customer_id) references customers on delete cascade;
alter table orders add foreign key (address_id) references addresses on delete set null;
alter table order_items add foreign key (order_id) references orders on delete cascade;
alter table order_items add foreign key (product_id) references products;
alter table payments add foreign key (order_id) references orders on delete cascade;
alter table reviews add foreign key (product_id) references products on delete cascade;
alter table reviews add foreign key (customer_id) references customers on delete cascade;
create view customer_totals as
    select customer_id, count(*) as orders, sum(total) as spent, max(created_at) as last_order_at
    from orders group by customer_id;
create view order_totals as
    select order_id, count(*) as lines, sum(quantity * unit_price) as amount from order_items group by order_id;
create view product_ratings as
    select p.id, p.name, p.category_id, count(r.id) as reviews, round(avg(r.rating), 2) as rating
    from products p left join reviews r on r.product_id = p.id group by p.id, p.name, p.category_id;
create view active_customers as select * from customers where is_active and deleted_at is null;
create view order_details as
    select o.id, o.status, o.total, o.created_at, o.customer_id, c.email, a.city
    from orders o join customers c on c.id = o.customer_id left join addresses a on a.id = o.address_id;
create view customer_activity as
    select customer_id, 'order' as kind, id, created_at from orders
    union all select customer_id, 'review', id, created_at from reviews;
create view latest_orders as
    select distinct on (customer_id) customer_id, id, total, created_at from orders order by customer_id, created_at desc;
create view numbered_orders as
    select id, customer_id, total, row_number() over (partition by customer_id order by created_at) as nth from orders;
