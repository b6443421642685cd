import os
import sys

from mlflow import MlflowClient

url = os.environ["DATABASE_URL"].replace("postgresql:", "postgresql+psycopg2:").replace("mysql:", "mysql+pymysql:")
client = MlflowClient(url, url)
if "--setup" in sys.argv:
    sys.exit()

experiment = client.create_experiment("prices", tags={"team": "shop"})
client.create_registered_model("prices")
for depth in (2, 4, 8):
    run = client.create_run(experiment, run_name=f"depth {depth}").info.run_id
    client.log_param(run, "depth", depth)
    for step in range(1, 4):
        client.log_metric(run, "loss", 1 / depth / step, step=step)
    client.set_terminated(run)
    client.create_model_version("prices", f"models/{depth}", run)

for found in client.search_runs([experiment], "metrics.loss < 0.1", order_by=["metrics.loss"]):
    print(found.info.run_name, found.data.params, found.data.metrics)
print(sorted(metric.value for metric in client.get_metric_history(run, "loss")))
client.set_registered_model_alias("prices", "best", "3")
client.rename_registered_model("prices", "offers")
print(client.get_model_version_by_alias("offers", "best").source)
client.delete_experiment(experiment)
print([found.name for found in client.search_experiments()])
