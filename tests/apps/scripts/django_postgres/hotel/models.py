from django.contrib.postgres import fields, indexes
from django.contrib.postgres.constraints import ExclusionConstraint
from django.contrib.postgres.search import SearchVector, SearchVectorField
from django.db import models
from django.db.models.functions import Upper


class Room(models.Model):
    name = models.CharField(max_length=80)
    description = models.TextField()
    tags = fields.ArrayField(models.CharField(max_length=20))
    labels = fields.HStoreField()
    details = models.JSONField()
    guests = fields.IntegerRangeField()
    words = models.GeneratedField(
        expression=SearchVector("name", config="english", weight="A") + SearchVector("description", config="english"),
        output_field=SearchVectorField(),
        db_persist=True,
    )

    class Meta:
        indexes = (
            indexes.GinIndex(fields=["words"], fastupdate=False),
            indexes.GinIndex(fields=["name", "tags", "labels"]),
            indexes.GinIndex(fields=["details"], opclasses=["jsonb_path_ops"], name="room_details"),
            indexes.GinIndex(indexes.OpClass(Upper("name"), "gin_trgm_ops"), name="room_name_trigrams"),
            indexes.GistIndex(fields=["description"], opclasses=["gist_trgm_ops"], name="room_trigrams"),
            indexes.SpGistIndex(fields=["guests"]),
            indexes.HashIndex(fields=["description"]),
            indexes.BrinIndex(fields=["id"], pages_per_range=4),
        )


class Booking(models.Model):
    room = models.ForeignKey(Room, models.CASCADE)
    nights = fields.DateRangeField()
    cancelled = models.BooleanField(default=False)

    class Meta:
        constraints = (
            ExclusionConstraint(
                name="one_party_a_night",
                expressions=[("nights", "&&"), ("room", "=")],
                condition=models.Q(cancelled=False),
            ),
        )
