"""The web console: a static page, and the JSON API that it uses.

The console runs in the process that has the ports, which outlives a failover. It holds no cluster of its own. It sends
each request to an instance, over a socket pair. A user's SQL goes through that instance's PostgreSQL server, so it has
exactly the privileges of a client that has logged in as that role.

# The JSON API

Log in, and send the token with each later request, as ``Authorization: Bearer TOKEN``. A ``POST`` takes a JSON object
of up to 2 MiB. Arguments in brackets are optional. Times are in ISO 8601, with a zone.

## Errors

A failure has the body ``{"error": {"message": "..."}}``. An error of the SQL server also has ``sqlstate``, and may have
``detail``, ``hint`` and ``position``.

- 400: An argument is invalid.
- 401: The login has failed, or the session has ended.
- 403: The role lacks a privilege, or a guard has refused the request.
- 404, 405: The path, instance, snapshot, node or fault does not exist, or the method is wrong.
- 409: The cluster's or the session's state does not allow it, such as a failover without a replica.
- 411, 413, 415: The body has no length, is too large, or is not JSON.
- 429: Ten logins of this role from this address have failed within a minute.
- 503: No instance answers, or the cluster cannot do it now. An action may still have taken effect.

## Sessions

- ``GET /api/login`` returns ``needs_password``, which is false with ``--trust``.
- ``POST /api/login`` takes ``user``, [``password``], [``database``]. It returns ``token``, and the session.
- ``GET /api/session`` returns the session: ``user``, ``database``, ``superuser`` and ``monitor``.
- ``POST /api/logout`` ends the session, and cancels its statement.

The first two need no token. ``monitor`` is true for superusers and members of ``pg_monitor``. For other roles, paths,
addresses and the details of errors and events are null.

## The cluster

``GET /api/cluster`` returns the present state:

- ``now``, ``session``: The server's time, and the caller's session
- ``id``, ``path``, ``region``, ``lsn``: The cluster, and its durable LSN
- ``health``: ``healthy``, ``degraded``, or ``critical`` if it cannot commit or may have lost data
- ``problems``: The reasons, as text
- ``copies``: ``total``, ``fewest`` healthy copies of any protection group, ``groups`` by their number of healthy
  copies, and ``placement``
- ``quorum``: The copies that a ``write`` and a ``read`` need, and ``can_commit``
- ``zones``: Each has a ``name`` and its ``nodes``.
- A node: ``name``, ``zone``, ``path``, ``state``, ``bytes``, ``groups``, ``lag_lsns``, ``progress`` of a rebuild,
  ``log_only`` and ``draining``
- ``instances``: The writer first. Each has ``name``, ``role``, ``tier``, ``lag_ms``, ``connections``, ``cache_bytes``,
  and whether it is ``served`` here.
- ``repairs``: ``pending`` and ``moving`` copies, ``repaired_records`` and ``last_error``
- ``space``: ``used_bytes`` and ``history_bytes`` of one copy, ``log_bytes`` and ``max_bytes``
- ``backup``: Null, or ``state``, ``url``, ``last_error``, ``earliest``, ``latest``, ``lag_s``, ``bytes`` and
  ``snapshots``
- ``restore``: Null, or ``bytes``, ``total_bytes`` and ``done``
- ``replication``: Null, or the ``state`` and ``lag_s`` of a region replica
- ``faults``: Each has an ``id`` and a ``description``. Those that the console has started also have a ``target`` and
  when it ``ends``.

A node's ``state`` is ``healthy``, ``behind``, ``repairing``, ``unresponsive``, ``unreachable`` or ``lost``. It is
``behind`` if it lacks a commit that has been durable for a few seconds.

## Charts

``GET /api/metrics`` returns ``now``, ``interval_s``, and the ``samples`` and ``events`` of the last hour, oldest first.
With ``?after=TIME`` it leaves out the samples up to that time.

A sample has these fields:

- ``time``: When it was taken. A figure that is unknown at that time is null.
- ``commits_per_s``, ``commit_ms``: The rate of commits, and their mean time to become durable
- ``lag_ms``: The largest lag of a replica
- ``cache_hit_percent``: Page lookups that the caches of all instances served
- ``connections``: The clients of all instances
- ``volume_bytes``: The stored size of one copy

An event has ``time``, ``kind``, ``subject``, ``detail`` and ``took_s``. The kinds are those of ``Cluster.events``, and
``backtrack`` for one made through this console.

## Queries

- ``GET /api/queries/running`` returns ``statements``: the connections that are not idle or that block another, up to
  500 of each instance.
- ``GET /api/queries/top`` returns ``statements``: the 50 with the most total time.
- ``POST /api/queries/cancel`` takes ``instance``, ``pid``, [``query_start``]. It cancels the connection's statement.
- ``POST /api/queries/terminate`` takes ``instance``, ``pid``, [``backend_start``], [``xact_start``]. It ends the
  connection.

With one of these times, they act only on the statement, connection or transaction that began then, or else give 409.

Both lists come with ``errors``, which has the ``instance`` and a ``message`` for each instance that has not answered.

- A running statement has ``instance``, ``pid``, ``user``, ``database``, ``application``, ``client``, ``state``,
  ``wait``, ``statement_s``, ``transaction_s``, ``blocked_by``, ``query``, ``backend_start``, ``xact_start``,
  ``query_start``
- A top statement has ``user``, ``database``, ``query``, ``instances``, ``calls``, ``rows``, ``total_ms``, ``max_ms``

``blocked_by`` lists the ``pid`` of each blocker, or 0 for a transaction of another process or of the Python API.

## SQL

- ``POST /api/sql`` takes ``sql``, [``mode``], [``database``], [``instance``]. It returns ``instance``, the number
  of ``statements``, ``results``, ``error`` and ``rolled_back``.
- ``POST /api/sql/cancel`` returns ``canceled``: whether the session was running a statement.

A session runs one script at a time, by default on the writer. A statement's failure still gives status 200: ``error``
describes it and has its ``statement`` and that one's ``number``, from 1. ``results`` has the statements before it.
``rolled_back`` is true if a transaction has failed or was left open.

Each result has ``statement``, ``ms`` and an ``outcome``: ``committed``, ``rolled back``, or ``unknown`` if the
connection was lost during the commit. The rest depends on ``mode``:

- ``run``, the default: ``columns`` with ``name`` and ``numeric``, ``rows`` of text or null, ``row_count``, ``status``,
  ``notices``, ``truncated`` and ``stopped``
- ``explain``: ``plan``, as ``EXPLAIN (FORMAT JSON)`` gives it
- ``analyze``: ``plan`` with actual rows and times. Changes to rows are rolled back, but not those to sequences.

A result is ``truncated`` beyond 1,000 rows, 64 KiB in a value, or 4 MiB in the whole script. ``row_count``
includes the rows that are left out. A query without ``RETURNING`` is ``stopped`` after 100,000 rows.

## History

``GET /api/history`` returns:

- ``now``, ``lsn``, ``backup``: As for the cluster
- ``window``: The ``earliest`` time for a backtrack, the window's ``target_s``, and the ``allowed_s`` that disk space
  permits
- ``snapshots``: Each has ``name``, ``lsn``, the ``time`` of its commit, and when it was ``created``.
- ``abandoned``: The latest 50 timelines that backtracks have left, the newest first. Each has the ``lsn`` and ``time``
  of its last commit, when it ``forked`` from the current timeline, and when it was ``abandoned``. A backtrack to its
  ``lsn`` goes forward again.
- ``last_backtrack``: Null, or the result of this console's backtrack that can be reversed

## Actions

These need a superuser. Unlike the page, the API does not ask first. A *target* is one of ``time``, ``lsn`` and
``snapshot``.

- ``POST /api/failover`` takes [``to``], [``from``]. It returns ``from``, ``to`` and ``gap_s``, or 409 if ``from`` is
  not the writer.
- ``POST /api/snapshots`` takes ``name``. It returns the snapshot.
- ``POST /api/snapshots/delete`` takes ``name``. It returns ``name``.
- ``POST /api/backtrack/preview`` takes a target. It returns a preview, and changes nothing.
- ``POST /api/backtrack`` takes a target, [``from_lsn``]. It returns ``lsn``, ``time``, ``from_lsn``, ``from_time``,
  ``requested`` and ``unseen_commits``. It gives 409 if rows or objects have changed since
  ``from_lsn``. ``unseen_commits`` is true if a commit arrived after that check, and was undone too.
- ``POST /api/backtrack/forward`` takes [``from_lsn``]. It reverses ``last_backtrack``, unless that has another
  ``from_lsn``. It returns the same fields.
- ``POST /api/faults`` takes a node or a zone as ``target``, and up to 3,600 ``seconds``. It returns the fault.
- ``POST /api/faults/end`` takes ``id``. It returns ``id`` and ``description``.

A preview has these fields:

- ``lsn``, ``time``, ``from_lsn``: The target's commit, and the present one. Pass both LSNs to the backtrack.
- ``tables``: Each has a ``name``, the counts of ``restored``, ``reverted`` and ``removed`` rows, and whether those are
  ``complete``.
- ``examples`` of a table: Up to five rows, each as it is ``now`` and as it was ``then``
- ``objects``: Up to 200, each with ``kind``, ``name`` and ``effect``. ``more_objects`` counts the others.
- ``unavailable``: Null, or why there is no preview. A distributed cluster reads an abandoned timeline only on its
  writer, and up to 64 MiB.

## Guards

Each threat has its defense:

- Another site sends requests through the user's browser: The token is not a cookie. A request with a foreign ``Origin``
  or ``Sec-Fetch-Site`` is refused, and so is a body that is not JSON.
- DNS rebinding: ``Host`` must be ``localhost``, an IP address, the name that the console listens on, or one of its
  certificate.
- Markup in a name, a value or SQL: The page writes only text nodes. Its content security policy forbids inline scripts,
  other origins, and parsing strings as HTML.
- Another site frames the page: The policy forbids that too.
- SQL gains privileges: Each statement runs in a connection to the SQL server that has logged in as the user's role.

The audit log gets at most 100 refusals a minute from an address that has no session.

The console reads the role again for every request. While no instance can read it, the last known privileges still let a
session see the cluster and the charts, and end a fault.

# Modules

| Module | Job |
|---|---|
| ``web`` | Listens, and speaks HTTP. |
| ``guards`` | TLS, and the checks against cross-site requests and DNS rebinding. |
| ``api`` | The routes, and who may call each. |
| ``sessions`` | Logins, and when they end. |
| ``queries`` | Running statements, and statement statistics. |
| ``editor`` | Runs and cancels the SQL of the editor. |
| ``transactions`` | Tells which statements of a script have lasted. |
| ``recorder`` | The samples and events of the last hour. |
| ``outages`` | Ends the faults that the console has started. |
| ``wire`` | A PostgreSQL client. |
| ``instances`` | How the console reaches an instance. |
| ``agent`` | Answers the console within an instance, with ``overview``, ``storage``, ``preview`` and ``catalog``. |
"""
