from django.db import models
from django.db.models.functions import Lower


class Team(models.Model):
    name = models.CharField(max_length=40, unique=True)


class Agent(models.Model):
    name = models.CharField(max_length=80, db_index=True)
    team = models.ForeignKey(Team, models.SET_NULL, null=True)


class Ticket(models.Model):
    code = models.IntegerField(unique=True)
    title = models.TextField()
    priority = models.PositiveIntegerField()
    agent = models.ForeignKey(Agent, models.CASCADE)
    closed = models.BooleanField(db_default=False)

    class Meta:
        indexes = (models.Index(Lower("title"), name="by_title", condition=models.Q(closed=False)),)
        constraints = (
            models.CheckConstraint(condition=models.Q(priority__lt=5), name="known_priority"),
            models.UniqueConstraint(fields=["agent", "title"], name="once", deferrable=models.Deferrable.DEFERRED),
        )
