from website.settings import dev
from website.settings.dev import *  # noqa: F403 - Django's way to extend settings

DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "app"}}
INSTALLED_APPS = list(dict.fromkeys([*dev.INSTALLED_APPS, "django.contrib.postgres"]))
WAGTAILSEARCH_BACKENDS = {"default": {"BACKEND": "wagtail.search.backends.database", "SEARCH_CONFIG": "english"}}
WAGTAIL_ENABLE_UPDATE_CHECK = False
WAGTAIL_GRAVATAR_PROVIDER_URL = None
