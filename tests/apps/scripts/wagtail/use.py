from django.contrib.auth.models import User
from django.core.management import call_command
from django.db import connection
from django.test import Client
from home.models import HomePage
from wagtail.models import Page
from wagtail.search.query import Phrase, PlainText

home = HomePage.objects.get()
editor = User.objects.create_superuser("editor")
titles = ["Baking rye bread", "Breads of the world", "The baker's long-lost ovens", "Rye whisky", "Bread, baked twice"]
pages = [home.add_child(instance=HomePage(title=title, live=False)) for title in titles]
for page in pages:
    page.save_revision(user=editor, log_action=True).publish(user=editor)
pages[1].move(pages[0], pos="last-child")
print(list(Page.objects.order_by("path").values_list("path", "url_path")))


def search(*, has_scores=True):
    for query in ["bread", "baked breads", "long-lost", Phrase("rye bread"), PlainText("rye") & ~PlainText("whisky")]:
        found = Page.objects.live().search(query).annotate_score("score")
        print(query, found.count(), [(page.title, has_scores and round(page.score, 5)) for page in found])
    print([page.title for page in Page.objects.autocomplete("bak")])
    print(Page.objects.search("bread").facet("depth"))


search()
Page.objects.get(title="Rye whisky").delete()
for command in ("update_index", "rebuild_references_index", "fixtree"):
    call_command(command, verbosity=0)
# InnoDB still counts the deleted page among the rows that have "rye".
search(has_scores=connection.vendor != "mysql")

client = Client()
client.force_login(editor)
admin = ["", f"pages/{home.pk}/", f"pages/{pages[0].pk}/edit/", "pages/search/?q=bread", "images/?q=a", "users/?q=ed"]
admin += [f"reports/{name}/" for name in ("site-history", "aging-pages", "page-types-usage", "workflow")]
for path in ["/search/?query=bread", *(f"/admin/{path}" for path in admin)]:
    response = client.get(path)
    print(path, response.status_code, response.text.count("Baking rye bread"))
