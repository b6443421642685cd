import os

from pgmq import PGMQueue
from pgmq.install import install_pgmq_from_sql

URL = os.environ["DATABASE_URL"]

install_pgmq_from_sql(dsn=URL)
queues = PGMQueue(conn_string=URL, init_extension=False)
queues.create_queue("orders")
print(queues.send_batch("orders", [{"item": item} for item in range(4)]), queues.send("orders", {}, delay=3600))
messages = queues.read_batch("orders", vt=3600, batch_size=2)
print(sorted((message.msg_id, message.read_ct, message.message) for message in messages))
print(queues.archive("orders", 1), queues.delete("orders", 2), queues.pop("orders").message)
print([message.msg_id for message in queues.read_with_poll("orders")])
print([(of.queue_name, of.queue_length, of.total_messages) for of in queues.metrics_all()])
print(queues.purge("orders"), queues.drop_queue("orders"), queues.list_queues())
queues.pool.close()
