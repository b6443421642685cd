CREATE TABLE t (id serial PRIMARY KEY, a int[], grid varchar(2)[], doc jsonb);
= CREATE TABLE
INSERT INTO t (a[2], a[3], grid[1:2][1:2], doc['k']) VALUES (20, 30, '{{a,b},{c,d}}', '1') RETURNING *;
: id integer | a integer[] | grid character varying[] | doc jsonb
| 1 | [2:3]={20,30} | {{a,b},{c,d}} | {"k": 1}
= INSERT 0 1
UPDATE t SET a[6] = 60, a[id - 1] = a[2], grid[2][1] = 'x' RETURNING a, grid;
: a integer[] | grid character varying[]
| [0:6]={20,NULL,20,30,NULL,NULL,60} | {{a,b},{x,d}}
= UPDATE 1
UPDATE t SET a[:1] = '{7,8,9}', grid[1:2][2] = '{e,f,g,h}' RETURNING a, grid;
: a integer[] | grid character varying[]
| [0:6]={7,8,20,30,NULL,NULL,60} | {{e,f},{g,h}}
= UPDATE 1
UPDATE t SET (a[1], a[2]) = (SELECT 1, 2), grid[1:1] = NULL RETURNING a, grid;
: a integer[] | grid character varying[]
| [0:6]={7,1,2,30,NULL,NULL,60} | {{e,f},{g,h}}
= UPDATE 1
INSERT INTO t (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET a[0] = NULL RETURNING a;
: a integer[]
| [0:6]={NULL,1,2,30,NULL,NULL,60}
= INSERT 0 1
UPDATE t SET a[1:3] = '{1}';
! 2202E
UPDATE t SET a[3:1] = '{1}';
! 2202E
UPDATE t SET a[NULL] = 1;
! 22004
UPDATE t SET a[1][1] = 1;
! 2202E
UPDATE t SET a[2000000000] = 1;
! 54000
UPDATE t SET a[1] = 1, a = '{}';
! 42601
UPDATE t SET a[1] = DEFAULT;
! 0A000
UPDATE t SET grid[3][1] = 'x';
! 2202E
UPDATE t SET grid[1][1] = 'long';
! 22001
UPDATE t SET id[1] = 1;
! 42804

UPDATE t SET doc['list'][2]['x'] = '"y"', doc['k'] = NULL RETURNING doc;
: doc jsonb
| {"k": null, "list": [null, null, {"x": "y"}]}
= UPDATE 1
UPDATE t SET doc['list'][-3] = 'true' RETURNING doc;
: doc jsonb
| {"k": null, "list": [true, null, {"x": "y"}]}
= UPDATE 1
UPDATE t SET doc['list'][-4] = '1';
! 22023
UPDATE t SET doc['list']['x'] = '1';
! 22P02
UPDATE t SET doc['k']['x'] = '1';
! 22023
UPDATE t SET doc[1:2] = '1';
! 42804

-- One run of a subquery gives all columns of a list.
UPDATE t SET (a, doc) = (SELECT ARRAY[r], to_jsonb(r) FROM (SELECT (random() * 1e6)::int AS r) s LIMIT 1) RETURNING to_jsonb(a[1]) = doc;
: ?column? boolean
| t
= UPDATE 1
UPDATE t SET (a, doc) = (SELECT a, doc LIMIT 0) RETURNING a, doc;
: a integer[] | doc jsonb
| NULL | NULL
= UPDATE 1
UPDATE t SET (id, a) = ROW(DEFAULT, '{1}') RETURNING id, a;
: id integer | a integer[]
| 2 | {1}
= UPDATE 1
UPDATE t SET (id, a) = (v.*) FROM (VALUES (1, ARRAY[1])) v;
! 0A000
INSERT INTO t (id) VALUES (DEFAULT), (-1), (DEFAULT) RETURNING id;
: id integer
| 3
| -1
| 4
= INSERT 0 3
