"""The suite's tests, from the installed package."""

from sqlalchemy.testing.suite import *  # noqa: F403
