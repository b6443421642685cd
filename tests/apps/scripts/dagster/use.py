import dagster as dg


@dg.asset(partitions_def=dg.DynamicPartitionsDefinition(name="regions"))
def sales(context):
    return len(context.partition_key)


with dg.DagsterInstance.get() as instance:
    instance.add_dynamic_partitions("regions", ["north", "east"])
    for region in instance.get_dynamic_partitions("regions"):
        print(dg.materialize([sales], instance=instance, partition_key=region, tags={"team": region}).success)
    (run,) = instance.get_runs(dg.RunsFilter(tags={"team": "east"}))
    print(run.status, instance.get_run_stats(run.run_id).materializations, len(instance.all_logs(run.run_id)))
    print(sorted(instance.get_materialized_partitions(sales.key)), instance.get_asset_keys())
    instance.delete_run(run.run_id)
    instance.wipe_assets([sales.key])
    print(instance.get_runs_count(), instance.get_asset_keys())
