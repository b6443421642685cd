import os
import sys

from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.postgres import PostgresSaver
from langgraph.store.postgres import PostgresStore

url = os.environ["DATABASE_URL"]
with PostgresStore.from_conn_string(url) as store, PostgresSaver.from_conn_string(url) as saver:
    store.setup()
    saver.setup()
    if "--setup" in sys.argv:
        sys.exit()

    for number, user in enumerate(["ada", "bo", "cy"]):
        store.put(("users", user), "profile", {"visits": number, "plan": "free"}, ttl=60)
    store.put(("users", "bo"), "profile", {"visits": 7, "plan": "paid"})
    print(store.get(("users", "ada"), "profile", refresh_ttl=True).value)
    for condition in ({"plan": "free"}, {"visits": {"$gt": 1}}):
        print(sorted(item.namespace for item in store.search(("users",), filter=condition)))
    store.delete(("users", "cy"), "profile")
    print(store.list_namespaces(), store.list_namespaces(max_depth=1), store.sweep_ttl())

    thread = {"configurable": {"thread_id": "1", "checkpoint_ns": ""}}
    for step in (1, 2):
        versions = {"messages": str(step)}
        state = {"channel_values": {"messages": ["hello"] * step}, "channel_versions": versions}
        saved = saver.put(thread, empty_checkpoint() | state, {"step": step}, versions)
        saver.put_writes(saved, [("messages", "pending")], "task")
    last = saver.get_tuple(thread)
    print(last.checkpoint["channel_values"], last.pending_writes)
    print([found.metadata for found in saver.list(thread, filter={"step": 1})])
    saver.delete_thread("1")
    print(saver.get_tuple(thread))
