from django.db import models
from psqlextra.models import PostgresMaterializedViewModel, PostgresModel, PostgresPartitionedModel
from psqlextra.types import PostgresPartitioningMethod


class Meter(PostgresModel):
    name = models.TextField(unique=True)
    room = models.IntegerField()


class Reading(PostgresPartitionedModel):
    meter = models.ForeignKey(Meter, models.CASCADE)
    day = models.DateField()

    class PartitioningMeta:
        method = PostgresPartitioningMethod.RANGE
        key = ["day"]  # noqa: RUF012 - the library requires a list


class Upstairs(PostgresMaterializedViewModel):
    name = models.TextField()

    class ViewMeta:
        query = Meter.objects.filter(room__gte=100).values("id", "name")
