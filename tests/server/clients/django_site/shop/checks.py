"""Tests for Django's own runner."""

import datetime as dt
from decimal import Decimal

from django.contrib.auth.models import User
from django.contrib.postgres.aggregates import ArrayAgg, BoolAnd, JSONBAgg, StringAgg
from django.contrib.postgres.expressions import ArraySubquery
from django.db import IntegrityError, connection, migrations, models, transaction
from django.db.migrations.state import ProjectState
from django.db.models import Avg, Case, Count, Exists, F, Max, OuterRef, Q, StdDev, Subquery, Sum, Value, When, Window
from django.db.models import functions as fn
from django.db.models.fields.json import KT
from django.test import TestCase, TransactionTestCase

from shop.models import Author, Book, Tag

NOON = dt.datetime(2024, 3, 31, 12, tzinfo=dt.UTC)
WEEK = dt.timedelta(weeks=1)


class Shop(TestCase):
    @classmethod
    def setUpTestData(cls):
        cls.ann, cls.bob = Author.objects.bulk_create([Author(name="Ann", email="a@b.c"), Author(name="Bob")])
        cls.alpha = cls.ann.books.create(
            title="Alpha", price=Decimal("10.50"), rating=4.5, published=dt.date(2020, 2, 29), added=NOON, loan=WEEK,
            opens=dt.time(9, 30), cover=b"\0", facts={"lang": "en", "n": 2, "by": {"x": [1, None]}}, sizes=[1, 2, 3],
        )  # fmt: skip
        Book.objects.bulk_create(
            [Book(author=cls.ann, title="Beta 5%", price=20, pages=250), Book(author=cls.bob, title="Gamma", price=5)]
        )
        cls.alpha.tags.add(Tag.objects.create(name="new"))


class Queries(Shop):
    def test_a_row_comes_back_as_it_went(self):
        stored = Book.objects.get(code=self.alpha.code)
        for field in Book._meta.fields:
            assert getattr(stored, field.attname) == getattr(self.alpha, field.attname), field

    def test_lookups_that_find_only_the_first_book(self):
        lookups = dict(  # noqa: C408 - written as the arguments of a filter
            title__iexact="ALPHA", title__icontains="LP", title__startswith="Al", title__iendswith="HA",
            title__regex=r"^A\w+a$", title__iregex="^a", title__in=["Alpha", "x"], price__range=(10, 11),
            rating__isnull=False, rating__gt=4, published__year=2020, published__week_day=7, published__quarter=1,
            published__iso_year=2020, published__week=9, added__date=NOON.date(), added__time=dt.time(14),
            added__lt=fn.Now() - WEEK, opens__minute=30, loan__gte=WEEK, tags__name="new", cover=b"\0",
            facts__lang="en", facts__n__gt=1, facts__by__x__0=1, facts__by__x__1=None, facts__has_key="n",
            facts__has_keys=["n", "by"], facts__has_any_keys=["n"], facts__contains={"n": 2}, facts__n__in=[2, 3],
            facts__lang__icontains="E", facts__by__has_key="x", facts__lang__isnull=False, sizes__contains=[2],
            sizes__overlap=[3, 9], sizes__len=3, sizes__0=1, sizes__0_2=[1, 2], sizes=[1, 2, 3],
        )  # fmt: skip
        for name, value in lookups.items():
            with self.subTest(name), transaction.atomic():
                assert list(Book.objects.filter(**{name: value})) == [self.alpha]

    def test_expressions(self):
        expected = [
            (fn.Concat("title", Value(" "), "pages", output_field=models.TextField()), "Alpha 100"),
            (fn.Upper(fn.Substr("title", 2, 2)), "LP"),
            (fn.LPad(fn.Reverse(fn.Left("title", 2)), 3, Value("*")), "*lA"),
            (fn.StrIndex(fn.Replace("title", Value("l")), Value("h")), 3),
            (fn.MD5("title"), "6132295fcf5570fb8b0a944ef322a598"),
            (fn.Round(F("price") / 4, 2), Decimal("2.63")),
            (fn.Power(fn.Mod("pages", 7), 2) + fn.Sqrt("pages") + fn.Ceil("rating"), 19),
            (fn.Log(10, "pages"), 2),
            (F("pages").bitand(6).bitor(1).bitxor(2).bitleftshift(1), 14),
            (fn.Greatest(fn.NullIf("pages", 100), fn.Coalesce(None, 7)), 7),
            (Case(When(price__gt=10, then=Value("dear")), default=Value("cheap")), "dear"),
            (fn.Cast("pages", models.CharField(max_length=2)), "10"),
            (fn.Collate("title", "C"), "Alpha"),
            (F("added") + F("loan") + F("loan"), NOON + 2 * WEEK),
            (F("added") - Value(NOON - WEEK), WEEK),
            (F("published") - Value(dt.date(2020, 2, 22)), WEEK),
            (fn.TruncMonth("added"), dt.datetime(2024, 2, 29, 23, tzinfo=dt.UTC)),
            (fn.TruncYear("published"), dt.date(2020, 1, 1)),
            (fn.TruncHour("opens"), dt.time(9)),
            (fn.ExtractSecond("added") + fn.ExtractDay("loan"), 7),
            (fn.JSONObject(a="pages", b=KT("facts__lang")), {"a": 100, "b": "en"}),
            (fn.JSONArray("pages", "title"), [100, "Alpha"]),
            (ArraySubquery(Tag.objects.filter(book=OuterRef("pk")).values("name")), ["new"]),
        ]
        for expression, value in expected:
            with self.subTest(expression), transaction.atomic():
                assert Book.objects.annotate(it=expression).get(pk=self.alpha.pk).it == value

    def test_aggregates_and_windows(self):
        totals = Book.objects.aggregate(
            Sum("price"), Avg("loan"), Count("author", distinct=True), sold=BoolAnd("in_print"),
            spread=StdDev("pages", filter=Q(pages=100)), all=StringAgg("title", "/", order_by="-title"),
            ids=ArrayAgg("pages", distinct=True), json=JSONBAgg("pages", order_by="id"),
        )  # fmt: skip
        assert totals == {
            "price__sum": Decimal("35.50"), "loan__avg": WEEK, "author__count": 2, "sold": True,
            "spread": 0, "all": "Gamma/Beta 5%/Alpha", "ids": [100, 250], "json": [100, 250, 100],
        }  # fmt: skip
        counted = Author.objects.annotate(n=Count("books"))
        assert (list(counted.filter(n__gt=1)), counted.aggregate(Max("n"))) == ([self.ann], {"n__max": 2})
        ranked = Book.objects.annotate(rank=Window(fn.Rank(), partition_by="author", order_by="-price"))
        assert list(ranked.filter(rank=2)) == [self.alpha]

    def test_subqueries_sets_and_relations(self):
        own = Book.objects.filter(author=OuterRef("pk"))
        dearest = Author.objects.annotate(title=Subquery(own.order_by("-price").values("title")[:1]))
        assert dearest.get(~Exists(own.filter(pages__gt=200))).title == "Gamma"
        assert list(Author.objects.exclude(books__tags__name="new")) == [self.bob]
        books = Book.objects.all()
        assert books.filter(pages=100).union(books.filter(title__contains="%")).count() == 3
        assert books.difference(books.filter(rating=None)).get() == self.alpha
        assert books.order_by("author", F("rating").desc(nulls_last=True)).distinct("author")[0] == self.alpha
        loaded = books.select_related("author__mentor").prefetch_related("tags").order_by("id")
        assert [len(book.tags.all()) for book in loaded.iterator(chunk_size=2)] == [1, 0, 0]
        assert len(books.select_related("author").select_for_update(of=["self"], skip_locked=True, no_key=True)) == 3
        assert list(books.dates("published", "year")) == [dt.date(2020, 1, 1)]
        assert (len(books.order_by("?")), "shop_book" in books.explain()) == (3, True)

    def test_writes(self):
        assert Book.objects.filter(author__name="Ann").update(price=F("price") * 2) == 2
        books = list(Book.objects.order_by("id"))
        for book in books:
            book.facts, book.loan = {"id": book.pk}, WEEK
        assert Book.objects.bulk_update(books, ["facts", "loan"]) == 3
        again = [Author(name="Bob", email="b@b.c")]
        Author.objects.bulk_create(again, ignore_conflicts=True)
        Author.objects.bulk_create(again, update_conflicts=True, unique_fields=["name"], update_fields=["email"])
        assert Author.objects.update_or_create(email="b@b.c", defaults={"mentor": self.ann}) == (self.bob, False)
        assert self.ann.delete()[0] == 4
        assert Author.objects.get().mentor is None

    def test_constraints(self):
        for write in (
            lambda: Author.objects.create(name="Cy", email="A@B.C"),
            lambda: Book.objects.update(price=-1),
            lambda: Book.objects.update(pages=-1),
            lambda: (Book.objects.update(author_id=-1), connection.check_constraints()),
        ):
            with self.assertRaises(IntegrityError), transaction.atomic():  # noqa: PT027 - Django's runner
                write()
        Author(name="Cy", email="c@b.c").validate_constraints()


class Admin(Shop):
    def test_an_administrator_logs_in_lists_adds_changes_and_deletes(self):
        User.objects.create_superuser("root", password="secret")
        assert self.client.post("/admin/login/", {"username": "root", "password": "secret"}).status_code == 302
        self.assertContains(self.client.get("/admin/shop/book/?q=ann&o=-3&_facets=1"), "2 results")
        self.assertContains(self.client.get("/admin/shop/book/?added__year=2024&added__month=3"), "Alpha")
        self.client.post("/admin/shop/author/add/", {"name": "Cy"})
        self.client.post(f"/admin/shop/author/{self.bob.pk}/change/", {"name": "Rob", "mentor": self.ann.pk})
        self.client.post(f"/admin/shop/author/{self.ann.pk}/delete/", {"post": "yes"})
        assert sorted(Author.objects.values_list("name", flat=True)) == ["Cy", "Rob"]
        self.assertContains(self.client.get(f"/admin/shop/author/{self.bob.pk}/history/"), "Changed Name and Mentor")
        for page in ("", "auth/user/", "auth/group/add/", f"auth/user/{User.objects.get().pk}/change/"):
            assert self.client.get(f"/admin/{page}").status_code == 200


class Migrations(TransactionTestCase):
    available_apps = ("shop",)

    def test_operations_apply_and_unapply_on_tables_with_rows(self):
        auto, small = models.AutoField(primary_key=True), models.CharField(max_length=5)
        operations = [
            migrations.CreateModel("Owner", [("id", auto), ("code", small)]),
            migrations.CreateModel("Pet", [("id", auto), ("owner", models.ForeignKey("Owner", models.CASCADE))]),
            migrations.RunSQL("INSERT INTO zoo_owner (code) VALUES ('7'); INSERT INTO zoo_pet VALUES (1, 1)", ""),
            migrations.AddField("Pet", "name", models.CharField(max_length=9, default="Rex", db_index=True)),
            migrations.AddField("Pet", "friend", models.OneToOneField("Owner", models.CASCADE, null=True)),
            migrations.AlterField("Owner", "code", models.IntegerField(unique=True)),
            migrations.AlterField("Owner", "id", models.BigAutoField(primary_key=True)),
            migrations.AlterField("Pet", "id", models.IntegerField(primary_key=True)),
            migrations.AlterField("Pet", "name", models.TextField(db_index=True, null=True, db_default="Tom")),
            migrations.RenameField("Pet", "owner", "keeper"),
            migrations.AlterUniqueTogether("Pet", {("keeper", "name")}),
            migrations.AddIndex("Pet", models.Index(fn.Upper("name"), name="loud")),
            migrations.RenameIndex("Pet", "louder", "loud"),
            migrations.AddConstraint("Pet", models.CheckConstraint(condition=Q(name__in=["Rex"]), name="named")),
            migrations.AlterModelTableComment("Pet", "Animals"),
            migrations.RenameModel("Owner", "Keeper"),
        ]
        states, steps = [ProjectState()], []
        for number, operation in enumerate(operations):
            steps.append(migrations.Migration(str(number), "zoo"))
            steps[-1].operations = [operation]
            with connection.schema_editor() as editor:
                states.append(steps[-1].apply(states[-1].clone(), editor))
        pet = states[-1].apps.get_model("zoo", "Pet").objects.get()
        assert (pet.name, pet.keeper.code, type(pet.keeper).objects.create(code=8).pk) == ("Rex", 7, 2)
        for step, before in reversed(list(zip(steps, states, strict=False))):
            with connection.schema_editor() as editor:
                step.unapply(before, editor)
        assert "zoo_pet" not in connection.introspection.table_names()
