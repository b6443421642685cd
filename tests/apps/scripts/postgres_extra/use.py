from django.db import connection
from meters.models import Meter, Reading, Upstairs

with connection.schema_editor() as editor:
    for year in (2024, 2025):
        editor.add_range_partition(Reading, str(year), f"{year}-01-01", f"{year + 1}-01-01", comment="yearly")
for room in (1, 101):
    meter = Meter.objects.upsert_and_get(conflict_target=["name"], fields={"name": "gas", "room": room})
Reading.objects.bulk_create(Reading(meter=meter, day=f"{year}-06-01") for year in (2023, 2024, 2025))
Reading.objects.filter(day__year=2023).update(day="2025-02-01")
with connection.cursor() as cursor:
    (table,) = connection.introspection.get_partitioned_tables(cursor)
    print(table.method, table.key, sorted(map(repr, table.partitions)))
with connection.schema_editor() as editor:
    editor.delete_partition(Reading, "2024")
print(list(Reading.objects.order_by("id").values()))
print(Upstairs.objects.count())
Upstairs.refresh()
print(list(Upstairs.objects.values()))
