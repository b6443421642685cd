"""``aurora-engine serve --replicas N``: one process per instance, behind endpoints that follow a failover.

The supervisor accepts each connection and passes its socket to an instance. So there is no proxy on the data path, and
TLS and the client's address stay end to end. The instances elect the writer among themselves, as in any shared cluster.
While the writer belongs to another server, one more process, the relay, serves the cluster endpoint as a worker.

| Module | Job |
|---|---|
| ``hangup`` | SIGHUP, and the log file that it reopens. |
| ``instance`` | How an instance opens the cluster. A single ``serve`` process does the same. |
| ``channel`` | The messages between the supervisor and a member. |
| ``child`` | A member's process, as the supervisor sees it. |
| ``supervisor`` | Routes connections, and restarts members. |
| ``__main__`` | The program of a member. |
"""
