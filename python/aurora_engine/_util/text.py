"""Wording that messages share, and text that is safe to print."""


def plural(count: int, noun: str) -> str:
    """Returns a count with its noun: "1 page", "2 pages"."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def for_commands(message: str) -> str:
    """Says where to pass ``salvage=True``. It has no flag, which would accept a loss again at every restart."""
    message = message.replace("encryption_key= or --", "--")
    return message.replace(" salvage=True", " salvage=True (an argument of aurora_engine.open in Python)", 1)


def printable(text: str) -> str:
    """Escapes control characters, which would act on a terminal or forge a line of output."""
    return text if text.isprintable() else "".join(c if c.isprintable() else repr(c)[1:-1] for c in text)


def printable_lines(text: str) -> str:
    """As ``printable``, but keeps the line breaks."""
    return "\n".join(map(printable, text.split("\n")))
