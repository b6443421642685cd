"""A client of the console's JSON API."""

from __future__ import annotations

import http.client
import json
import ssl
from contextlib import closing
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from tests.support import PATIENCE_S

PASSWORD = "a password for tests"


@dataclass
class Answer:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def message(self) -> str:
        return self.json["error"]["message"]


@dataclass
class Client:
    url: str
    token: str | None = None
    tls: ssl.SSLContext | None = None

    def request(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Answer:
        sent = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {self.token}"} if self.token else {})
        address = urlsplit(self.url).netloc
        connection = (
            http.client.HTTPSConnection(address, timeout=PATIENCE_S, context=self.tls)
            if self.tls
            else http.client.HTTPConnection(address, timeout=PATIENCE_S)
        )
        with closing(connection):
            data = body if body is None or isinstance(body, bytes) else json.dumps(body)
            connection.request(method, path, data, sent | (headers or {}))
            response = connection.getresponse()
            return Answer(response.status, response.headers, response.read())

    def try_get(self, path: str) -> Answer:
        return self.request("GET", f"/api/{path}")

    def try_post(self, path: str, /, **body: Any) -> Answer:
        return self.request("POST", f"/api/{path}", body)

    def get(self, path: str) -> Any:
        return _success(self.try_get(path))

    def post(self, path: str, /, **body: Any) -> Any:
        return _success(self.try_post(path, **body))

    def log_in(self, user: str = "admin", password: str = PASSWORD, **more: str) -> Client:
        return Client(self.url, self.post("login", user=user, password=password, **more)["token"], self.tls)

    def rows(self, sql: str, **more: str) -> list[list[str | None]]:
        """The rows of the last statement. All must succeed."""
        answer = self.post("sql", sql=sql, **more)
        assert answer["error"] is None, answer["error"]
        return answer["results"][-1]["rows"]


def _success(answer: Answer) -> Any:
    assert answer.status == 200, (answer.status, answer.body)
    return answer.json
