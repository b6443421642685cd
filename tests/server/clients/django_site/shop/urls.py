from django.contrib import admin
from django.urls import path

from shop.models import Author, Book

admin.site.register(Author)
admin.site.register(
    Book,
    list_display=["title", "author", "price"],
    list_filter=["author", "published"],
    search_fields=["title", "author__name"],
    date_hierarchy="added",
)
urlpatterns = [path("admin/", admin.site.urls)]
