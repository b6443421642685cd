import os

import pymysql
from website.settings.dev import *  # noqa: F403 - Django's way to extend settings

pymysql.install_as_MySQLdb()
variables = {"NAME": "DATABASE", "HOST": "HOST", "PORT": "TCP_PORT", "USER": "USER", "PASSWORD": "PWD"}
login = {setting: os.environ[f"MYSQL_{name}"] for setting, name in variables.items()}
DATABASES = {"default": {"ENGINE": "django.db.backends.mysql", **login}}
WAGTAIL_ENABLE_UPDATE_CHECK = False
WAGTAIL_GRAVATAR_PROVIDER_URL = None
