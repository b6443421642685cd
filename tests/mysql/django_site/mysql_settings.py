"""These files are laid over a copy of the project in tests/server/clients/django_site."""

import json
import os

from settings import *  # noqa: F403 - Django's way to extend settings
from settings import INSTALLED_APPS

DATABASES = {"default": {"ENGINE": "django.db.backends.mysql", **json.loads(os.environ["DATABASE"])}}
INSTALLED_APPS = [app for app in INSTALLED_APPS if app != "django.contrib.postgres"]
