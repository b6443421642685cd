"""The web console: a static page, and the JSON API that it uses.

The console runs in the process that has the ports, which outlives a failover. It holds no cluster of its own. It sends
each request to an instance, over a socket pair. A user's SQL goes through that instance's PostgreSQL server, so it has
exactly the privileges of a client that has logged in as that role.

| Module | Job |
|---|---|
| ``web`` | Listens, and speaks HTTP. |
| ``guards`` | TLS, and the checks against cross-site requests and DNS rebinding. |
| ``api`` | The routes, and who may call each. |
| ``sessions`` | Logins, and when they end. |
| ``queries`` | Running statements, and statement statistics. |
| ``editor`` | Runs and cancels the SQL of the editor. |
| ``recorder`` | The samples and events of the last hour. |
| ``outages`` | Ends the faults that the console has started. |
| ``wire`` | A PostgreSQL client. |
| ``instances`` | How the console reaches an instance. |
| ``agent`` | Answers the console within an instance, with ``overview``, ``storage`` and ``preview``. |
"""
