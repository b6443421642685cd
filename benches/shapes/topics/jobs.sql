-- What job queues send. Half of the table is finished work, and half is a backlog.

-- name: next_by_id
select id from jobs where state = 'available' and queue = 'default' order by id limit 1 for update skip locked;

-- name: next_by_priority
select * from jobs where state = 'available' and queue = 'mail' and run_at <= now()
order by priority desc, run_at, id limit 1 for update skip locked;

-- name: next_prepared
-- with: ["available", "search", 10]
select id from jobs where state = $1 and queue = $2 order by id limit $3 for update skip locked;

-- name: next_unfinished
select id from jobs where finished_at is null and run_at <= now() and locked_at is null
order by priority, run_at limit 1 for update skip locked;

-- name: next_of_several_queues
select id from jobs where finished_at is null and queue in ('mail', 'billing')
order by priority, run_at limit 5 for update skip locked;

-- name: next_of_empty_queue
select id from jobs where state = 'available' and queue = 'imports' order by id limit 1 for update skip locked;

-- name: next_nowait
select id from jobs where run_at >= '2024-09-01' order by run_at limit 1 for update nowait;

-- name: next_with_join
select j.id from jobs j join orders o on o.id = j.id where j.state = 'available' and j.queue = 'mail'
order by j.id limit 1 for update of j skip locked;

-- name: any_job
-- compare: count
select id from jobs where state = 'available' limit 1 for update skip locked;

-- name: claim_by_scalar
update jobs set state = 'running', locked_at = now(), locked_by = 'worker-9', attempts = attempts + 1
where id = (select id from jobs where state = 'available' and queue = 'default'
    order by priority desc, run_at, id limit 1 for update skip locked) returning id, args;

-- name: claim_expired_locks
update jobs set locked_at = now(), locked_by = 'worker-9' where id in (
    select id from jobs where ((run_at <= now() and (locked_at is null or locked_at < '2024-07-01'))
        or locked_by = 'worker-9') and finished_at is null order by priority asc, run_at asc limit 1 for update)
returning id;

-- name: claim_batch_with_cte
-- with: ["mail", 20]
with next as (select id from jobs where state = 'available' and queue = $1
    order by priority desc, run_at, id limit $2 for update skip locked)
update jobs set state = 'running', locked_at = now() from next where jobs.id = next.id returning jobs.id;

-- name: claim_from_subquery
update jobs j set state = 'running' from (select id from jobs where state = 'available' and queue = 'reports'
    order by id limit 10 for no key update skip locked) picked where j.id = picked.id returning j.id;

-- name: pop
delete from jobs where id in (select id from jobs where state = 'available' and queue = 'billing'
    order by id limit 10 for update skip locked) returning id, kind;

-- name: pop_committed
-- setup: insert into jobs values (-1, 'default', 'Job1', 'available', 99, 0, '2024-01-01', null, null, null, null, '{}')
-- undo: delete from jobs where id < 0
delete from jobs where id = (select id from jobs where state = 'available' and queue = 'default'
    order by priority desc, run_at, id limit 1 for update skip locked) returning id;

-- name: next_after_churn
-- setup: insert into jobs select -id, 'default', kind, 'available', 99, 0, run_at, null, null, null, null, args from jobs where id <= 500
-- setup: delete from jobs where id < 0
-- undo: delete from jobs where id < 0
select id from jobs where state = 'available' and queue = 'default'
order by priority desc, run_at, id limit 1 for update skip locked;

-- name: complete
-- with: [$job]
update jobs set state = 'completed', finished_at = now(), locked_by = null where id = $1;

-- name: complete_many
-- with: ["{$job,11,12,13}"]
update jobs set state = 'completed', finished_at = now() where id = any($1::bigint[]);

-- name: enqueue_unique
insert into jobs (id, queue, kind, state, priority, attempts, run_at, unique_key, args)
values (-2, 'mail', 'Job1', 'available', 0, 0, now(), 'key-10', '{}') on conflict (unique_key) do nothing;

-- name: heartbeat
update jobs set locked_at = now() where locked_by = 'worker-3';

-- name: rescue_stuck
update jobs set state = 'available', locked_by = null where state = 'running' and locked_at < '2024-08-01';

-- name: promote_scheduled
update jobs set state = 'available' where id in (
    select id from jobs where state = 'scheduled' and run_at > '2090-01-01' order by run_at limit 100);

-- name: prune
delete from jobs where id in (select id from jobs where finished_at < '2024-03-01' order by finished_at limit 500);

-- name: oldest_waiting
select min(run_at) from jobs where state = 'available' and queue = 'default' and priority = 0;

-- name: next_wakeup
select run_at from jobs where run_at > now() order by run_at limit 1;

-- name: queue_depth
select count(*) from jobs where state = 'available' and queue = 'billing';

-- name: dashboard
select state, queue, count(*) from jobs group by state, queue;

-- name: recent_failures
select id from jobs where state = 'failed' and finished_at is not null order by finished_at desc limit 25;
