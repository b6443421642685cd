"""Wording that messages share, and text that is safe to print."""

_TAKEOVER_ADVICE = {
    "open with takeover=True, or run": "run",
    # No command ends a process that answers.
    "in every process, close it there, or open with takeover=True and without shared=True to end that process": (
        "in that process, or close it there"
    ),
}


def plural(count: int, noun: str) -> str:
    """Returns a count with its noun: "1 page", "2 pages"."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def printable(text: str) -> str:
    """Escapes control characters, which would act on a terminal or forge a line of output."""
    return text if text.isprintable() else "".join(c if c.isprintable() else repr(c)[1:-1] for c in text)


def printable_lines(text: str) -> str:
    """As ``printable``, but keeps the line breaks."""
    return "\n".join(map(printable, text.split("\n")))


def takeover_in_flags(message: str) -> str:
    """Leaves out the advice to pass ``takeover=True``, which a user of the command line cannot follow."""
    for advice, for_commands in _TAKEOVER_ADVICE.items():
        message = message.replace(advice, for_commands)
    return message
