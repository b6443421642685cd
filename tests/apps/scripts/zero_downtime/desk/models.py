from django.db import models


class Agent(models.Model):
    name = models.CharField(max_length=40)


class Ticket(models.Model):
    code = models.IntegerField()
    title = models.CharField(max_length=40, null=True)
    priority = models.IntegerField()
    agent = models.ForeignKey(Agent, models.CASCADE)
    remark = models.CharField(max_length=40, null=True, unique=True)
