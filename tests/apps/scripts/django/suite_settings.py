"""The address and the user come from libpq's environment variables."""

DATABASES = {alias: {"ENGINE": "django.db.backends.postgresql", "NAME": alias} for alias in ("default", "other")}
SECRET_KEY = "for tests"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = False
TEST_RUNNER = "suite_runner.Runner"
