"""Replication between clusters: a read-only cluster follows the change log of its source.

| Module | Contents |
|---|---|
| ``state`` | What a cluster stores about replication, and the status that follows from it. |
| ``links`` | How a replica reaches its source. |
| ``follower`` | The thread that applies the source's commits, and recovers from errors. |
"""
