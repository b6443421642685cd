import os

from dbos import DBOS, SetWorkflowID

DBOS(config={"name": "shop", "system_database_url": os.environ["DATABASE_URL"], "run_admin_server": False})


@DBOS.step()
def price(count: int) -> int:
    return 3 * count


@DBOS.workflow()
def quote(count: int) -> int:
    return price(count) + price(1)


@DBOS.workflow()
def checkout(count: int) -> str:
    DBOS.set_event("due", quote(count))
    return DBOS.recv("payment")


DBOS.launch()
with SetWorkflowID("order"):
    order = DBOS.start_workflow(checkout, 2)
print(DBOS.get_event("order", "due"))
DBOS.send("order", "paid", "payment")
print(order.get_result(), [step["function_name"] for step in DBOS.list_workflow_steps("order")])
queue = DBOS.register_queue("quotes", worker_concurrency=2)
handles = [queue.enqueue(quote, count) for count in range(3)]
print([handle.get_result() for handle in handles])
print(DBOS.fork_workflow(handles[1].workflow_id, 2).get_result())
print(sorted((workflow.name, workflow.status) for workflow in DBOS.list_workflows()))
DBOS.destroy()
