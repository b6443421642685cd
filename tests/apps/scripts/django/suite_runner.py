"""Lists the tests that pass in the file ``passed``."""

import unittest
from pathlib import Path

from django.test.runner import DiscoverRunner


class Result(unittest.TextTestResult):
    def addSuccess(self, test):  # noqa: N802 - unittest's name
        super().addSuccess(test)
        with (Path.home() / "passed").open("a") as passed:
            print(test.id(), file=passed)


class Runner(DiscoverRunner):
    def get_resultclass(self):
        return Result
