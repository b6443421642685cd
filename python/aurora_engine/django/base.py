"""Django's PostgreSQL backend, connected to a cluster in this process. Django imports this module by its name."""

from __future__ import annotations

from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db.backends.postgresql import base, client

from aurora_engine._schema.sql_text import DATABASE
from aurora_engine.django._endpoint import socket_directory
from aurora_engine.exceptions import AuroraError
from aurora_engine.server.options import PORT


def _host(settings: dict[str, Any]) -> str:
    if not settings["HOST"]:
        raise ImproperlyConfigured("aurora_engine.django has no cluster to open; set HOST to its directory")
    try:
        return socket_directory(settings["HOST"], settings.get("CLUSTER", {}))
    except AuroraError as error:
        raise base.Database.OperationalError(str(error)) from error


class DatabaseClient(client.DatabaseClient):  # type: ignore[misc]
    """Runs psql for ``manage.py dbshell``."""

    @classmethod
    def settings_to_cmd_args_env(cls, settings_dict: dict[str, Any], parameters: list[str]) -> Any:
        """Returns psql's arguments and environment."""
        settings = {**settings_dict, "HOST": _host(settings_dict), "PORT": PORT}
        return super().settings_to_cmd_args_env(settings, parameters)


class DatabaseWrapper(base.DatabaseWrapper):  # type: ignore[misc]
    """A connection. Its vendor stays ``postgresql``, so ``django.contrib.postgres`` works."""

    client_class = DatabaseClient

    def __init__(self, settings_dict: dict[str, Any], *args: Any, **kwargs: Any) -> None:
        # None names the maintenance database, from which Django creates the one for tests.
        if settings_dict["NAME"] == "":
            settings_dict["NAME"] = DATABASE
        settings_dict["USER"] = settings_dict["USER"] or "admin"
        super().__init__(settings_dict, *args, **kwargs)

    def get_connection_params(self) -> dict[str, Any]:
        """Returns psycopg's arguments, and opens the cluster at the first call."""
        host = _host(self.settings_dict)
        return {**super().get_connection_params(), "host": host, "port": PORT}
