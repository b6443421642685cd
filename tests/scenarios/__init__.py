"""Short scripts for several connections, which must give the same results here as on PostgreSQL or MySQL.

Each line of a file in ``postgresql/`` or ``mysql/`` is a scenario, and the comment above it is its name:

    -- An update waits for the holder of its row
    create table t(n int) ;; begin ;; lock table t ;; b> update t set n = 1 ;; commit ;; ? b> select n from t

A scenario runs in a new database named ``caveat``, and `` ;; `` separates its statements. They go to a superuser's
connection, unless they name another. A single letter, as in ``b> ``, is a further connection of the superuser. A longer
name, as in ``ann> ``, is a connection of that user, whose password must be ``secret``.

The next statement starts when all earlier ones have ended or wait for a lock. Rows and error codes are compared, and
waits are not. If some statements begin with ``? ``, only their results count.
"""
