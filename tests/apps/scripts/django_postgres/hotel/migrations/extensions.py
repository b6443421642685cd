from django.contrib.postgres.operations import CreateExtension
from django.db import migrations


class Migration(migrations.Migration):
    operations = tuple(map(CreateExtension, ["btree_gin", "btree_gist", "hstore", "pg_trgm", "unaccent"]))
