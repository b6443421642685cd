DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "app"}}
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["django.contrib.postgres", "hotel"]
