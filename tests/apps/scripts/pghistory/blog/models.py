import pghistory
import pgtrigger
from django.db import models


@pghistory.track(append_only=True)
class Post(models.Model):
    title = models.CharField(max_length=40)
    status = models.CharField(max_length=10, default="draft")
    is_active = models.BooleanField(default=True)

    class Meta:
        triggers = (
            pgtrigger.FSM(name="flow", field="status", transitions=[("draft", "published")]),
            pgtrigger.SoftDelete(name="keep", field="is_active"),
        )


@pghistory.track(pghistory.InsertEvent(), pghistory.UpdateEvent(), pghistory.DeleteEvent(), level=pghistory.Statement)
class Tag(models.Model):
    name = models.TextField()
