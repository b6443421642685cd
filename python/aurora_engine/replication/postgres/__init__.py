"""Follows a PostgreSQL server: the tables of a subscription, or a whole database as its *mirror*.

| Module | Contents |
|---|---|
| ``source`` | Connections to the source, and snapshots that stand for a position in its log. |
| ``subscription`` | What a subscription stores. |
| ``copying`` | Copies tables from a snapshot, in parallel. |
| ``parts`` | A database's schema, as the statements that make it. |
| ``catalog`` | Reads such a schema. |
| ``obstacles`` | What keeps a database from being mirrored. |
| ``schema`` | Makes a mirror's schema equal to its source's. |
| ``mirror`` | Starts, updates and ends a mirror. |
| ``fencing`` | Makes the source refuse writes for a promotion. |
| ``comparison`` | Compares the rows of a mirror with its source's. |
| ``follower`` | The threads that follow the subscriptions. |
"""
