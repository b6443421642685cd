"""Replication between clusters: a read-only cluster follows the change log of its source.

| Module | Contents |
|---|---|
| ``state`` | What a cluster stores about replication, and the status that follows from it. |
| ``links`` | How a replica reaches its source. |
| ``mysql_source`` | How a cluster reaches a MySQL or MariaDB server that it follows. |
| ``mysql_dump`` | Restores a dump of such a server, and finds its position. |
| ``worker`` | A thread that works for a cluster. |
| ``follower`` | The thread that applies the source's commits, and recovers from errors. |
| ``postgres`` | Subscriptions, and the mirror of a PostgreSQL database. |
"""
