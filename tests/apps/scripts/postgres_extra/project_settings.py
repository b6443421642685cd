DATABASES = {"default": {"ENGINE": "psqlextra.backend", "NAME": "app"}}
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["django.contrib.postgres", "psqlextra", "meters"]
