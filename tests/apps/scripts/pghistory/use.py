import pghistory
import pgtrigger
from blog.models import Post, Tag
from django.db import DatabaseError
from pghistory.models import Events

with pghistory.context(user="ada"):
    post = Post.objects.create(title="Engines")
    post.save()
    Post.objects.update(status="published")
for forbidden in (lambda: Post.objects.update(status="draft"), post.events.all().delete):
    try:
        forbidden()
    except DatabaseError as error:
        print(error)
with pgtrigger.ignore("blog.Post:flow"):
    print(post.events.earliest("pgh_id").revert().status)
Post.objects.all().delete()
print(list(Post.objects.values()))
Tag.objects.bulk_create([Tag(name="sql"), Tag(name="rust")])
Tag.objects.update(name="sql")
Tag.objects.all().delete()
for event in Events.objects.order_by("pgh_model", "pgh_obj_id", "pgh_id"):
    print(event.pgh_label, event.pgh_data, event.pgh_diff, event.pgh_context)
