"""The address and the user come from libpq's environment variables."""

DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "app"}}
SECRET_KEY = "for tests"
INSTALLED_APPS = [
    f"django.contrib.{name}"
    for name in ("admin", "auth", "contenttypes", "flatpages", "redirects", "sessions", "sites")
]
