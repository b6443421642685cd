import uuid

from django.contrib.postgres.fields import ArrayField
from django.db import models
from django.db.models.functions import Lower, Now


class Author(models.Model):
    name = models.CharField(max_length=40, unique=True, db_comment="Full name")
    email = models.EmailField(blank=True, db_index=True)
    mentor = models.ForeignKey("self", models.SET_NULL, null=True, blank=True)

    class Meta:
        constraints = (models.UniqueConstraint(Lower("email"), condition=~models.Q(email=""), name="one_email"),)


class Tag(models.Model):
    name = models.SlugField()


class Book(models.Model):
    author = models.ForeignKey(Author, models.CASCADE, related_name="books")
    title = models.TextField()
    price = models.DecimalField(max_digits=8, decimal_places=2)
    pages = models.PositiveIntegerField(default=100)
    rating = models.FloatField(null=True)
    in_print = models.BooleanField(db_default=True)
    published = models.DateField(null=True)
    added = models.DateTimeField(db_default=Now())
    opens = models.TimeField(null=True)
    loan = models.DurationField(null=True)
    code = models.UUIDField(default=uuid.uuid4, unique=True)
    cover = models.BinaryField(null=True)
    facts = models.JSONField(default=dict)
    sizes = ArrayField(models.IntegerField(), default=list)
    tags = models.ManyToManyField(Tag)

    class Meta:
        unique_together = (("author", "title"),)
        indexes = (models.Index(fields=["-published", "price"], name="newest"),)
        constraints = (models.CheckConstraint(condition=models.Q(price__gte=0), name="not_negative"),)
