"""The kinds of inverted index for which searches are generated: their values and their conditions."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

# Keys are cut to 256 bytes, so the last two words have the same key.
WORDS = ["a", "b", "c", "ab", "", "é", "1", "x" * 300 + "1", "x" * 300 + "2"]


@dataclass(frozen=True)
class Kind:
    type: str
    """The type of the column ``v``."""
    indexes: list[str]
    """What may follow ``USING``. The table also has the integer columns ``n`` and ``m``."""
    value: Callable[[Random], str]
    """Returns a value of ``v`` as SQL."""
    condition: Callable[[Random], str]
    """Returns a condition on ``v``."""
    extensions: tuple[str, ...] = ()


def word(random: Random) -> str:
    return random.choices(WORDS, [8, 6, 4, 2, 1, 1, 1, 1, 1])[0]


def text(random: Random) -> str:
    return "NULL" if random.random() < 0.05 else f"'{word(random)}'"


def text_array(random: Random) -> str:
    return f"ARRAY[{', '.join(text(random) for _ in range(random.randrange(4)))}]::text[]"


def numeric_array(random: Random) -> str:
    items = random.choices(["1", "1.0", "2", "-2.50", "0", "1e20", "NaN", "NULL"], k=random.randrange(4))
    return f"'{{{','.join(items)}}}'::numeric[]"


def array_condition(value: Callable[[Random], str]) -> Callable[[Random], str]:
    def condition(random: Random) -> str:
        return f" {random.choice(['@>', '<@', '&&', '='])} ".join(random.sample(["v", value(random)], 2))

    return condition


def document(random: Random, depth: int, width: int) -> object:
    shape = random.random() if depth else 1
    count = 0 if random.random() < 0.1 else random.randint(1, width)
    if shape < 0.5:
        return {word(random): document(random, random.randrange(depth), width) for _ in range(count)}
    if shape < 0.85:
        return [document(random, random.randrange(depth), width) for _ in range(count)]
    return random.choice([1, 1.0, 2, True, None, word(random), word(random)])


def jsonb(random: Random, width: int = 4) -> str:
    return f"'{json.dumps(document(random, 3, width))}'::jsonb"


def path(random: Random, head: str, depth: int) -> str:
    for _ in range(random.randrange(3)):
        head += random.choices([f'."{word(random)}"', "[*]", "[0]", ".*", ".**", ".size()"], [12, 4, 1, 1, 1, 1])[0]
    return f"{head} ? ({predicate(random, '@', depth - 1)})" if depth and random.random() < 0.4 else head


def predicate(random: Random, head: str, depth: int) -> str:
    form = random.choice(["==", "==", "==", "!=", "exists", *["&&", "||", "!"] * (depth > 0)])
    if form in ("&&", "||"):
        return f"({predicate(random, head, depth - 1)} {form} {predicate(random, head, depth - 1)})"
    if form == "!":
        return f"!({predicate(random, head, depth - 1)})"
    if form == "exists":
        return f"exists({path(random, head, depth)})"
    return f" {form} ".join(random.sample([path(random, head, depth), json.dumps(document(random, 0, 1))], 2))


def existence(random: Random) -> str:
    return random.choice([f"v ? {text(random)}", f"v ?| {text_array(random)}", f"v ?& {text_array(random)}"])


def jsonb_condition(random: Random) -> str:
    mode = random.choice(["", "", "strict "])
    return random.choice(
        [
            f"v @> {jsonb(random, 1)}",
            f"v @> {jsonb(random, 2)}",
            f"{jsonb(random, 2)} <@ v",
            f"v @> {random.choice(['ANY', 'ALL'])} (ARRAY[{jsonb(random, 1)}, {jsonb(random, 1)}])",
            existence(random),
            f"v @? '{mode}{path(random, '$', 2)}'",
            f"v @@ '{mode}{predicate(random, '$', 1)}'",
        ]
    )


def hstore(random: Random, most: int = 4) -> str:
    pairs = {word(random): text(random) for _ in range(random.randint(0, most))}
    items = ", ".join(f"'{name}', {value}" for name, value in pairs.items())
    return f"hstore(ARRAY[{items}]::text[])"


def label_path(random: Random) -> str:
    return ".".join(word(random) or "a-b" for _ in range(random.randrange(4)))


def ltree(random: Random) -> str:
    return f"'{label_path(random)}'::ltree"


def ltree_array(random: Random) -> str:
    return f"ARRAY[{', '.join(ltree(random) for _ in range(random.randrange(3)))}]::ltree[]"


def label_pattern(random: Random) -> str:
    return (word(random) or "A") + random.choice(["", "", "", "", "*", "@", "%"])


def lquery(random: Random) -> str:
    def level() -> str:
        one, other = label_pattern(random), label_pattern(random)
        return random.choice(["*", one, one, f"{one}|{other}", f"!{one}"]) + random.choice(["", "", "", "{,1}", "{1,}"])

    return f"'{'.'.join(level() for _ in range(random.randint(1, 3)))}'::lquery"


def formula(random: Random, depth: int, operand: Callable[[Random], str]) -> str:
    form = random.choice(["&", "|", "!", ""]) if depth else ""
    left = formula(random, depth - 1, operand) if form in ("&", "|") else ""
    return f"({left} {form} {formula(random, depth - 1, operand)})" if form else operand(random)


def ltree_condition(*operators: str) -> Callable[[Random], str]:
    def condition(random: Random) -> str:
        operator, other = random.choice(
            [
                (random.choice(operators), ltree(random)),
                (random.choice(["<@", "@>"]), random.choice([ltree, ltree, ltree_array])(random)),
                ("~", lquery(random)),
                ("?", f"ARRAY[{lquery(random)}, {lquery(random)}]"),
                ("@", f"'{formula(random, 2, label_pattern)}'::ltxtquery"),
            ]
        )
        return f" {operator} ".join(random.sample(["v", other], 2))

    return condition


def integer_array(random: Random) -> str:
    return f"ARRAY{[random.randint(-1, 4) for _ in range(random.randrange(4))]}::int[]"


def integer_condition(random: Random) -> str:
    query = f"'{formula(random, 3, lambda random: str(random.randint(-1, 4)))}'::query_int"
    return random.choice([array_condition(integer_array)(random), f"v @@ {query}", f"{query} ~~ v"])


def comparison(random: Random) -> str:
    operator = random.choice(["=", "<", "<=", ">", ">="])
    return random.choice(
        [f"v {operator} {text(random)}", f"{text(random)} {operator} v", f"v {operator} ANY ({text_array(random)})"]
    )


def ranges(name: str, element: str, bounds: list[object], indexes: list[str]) -> Kind:
    """``bounds`` are in ascending order."""

    def span(random: Random) -> str:
        ends = sorted(random.choices(range(len(bounds)), k=2))
        low, high = (bounds[at] if random.random() < 0.9 else "" for at in ends)
        return f"{random.choice('[(')}{low},{high}{random.choice(')]')}"

    def value(random: Random) -> str:
        spans = ",".join(span(random) for _ in range(random.randrange(3)))
        return f"'{{{spans}}}'::{name}" if "multi" in name else f"'{span(random)}'::{name}"

    def condition(random: Random) -> str:
        if random.random() < 0.2:
            return f"v @> '{random.choice(bounds)}'::{element}"
        operator = random.choice(["&&", "&&", "@>", "<@", "=", "<<", ">>", "&<", "&>", "-|-"])
        return f" {operator} ".join(random.sample(["v", value(random)], 2))

    return Kind(name, indexes, value, condition, ("btree_gist",))


def network(random: Random) -> str:
    address = random.choice(["10.0.0.0", "10.0.0.255", "10.0.1.7", "10.128.0.1", "255.255.255.255", "::1", "a00::"])
    return f"'{address}{random.choice(['', '/0', '/8', '/9', '/23', '/24'])}'::inet"


def network_condition(random: Random) -> str:
    operator = random.choice(["<<", "<<=", ">>", ">>=", "&&", "=", "<", "<="])
    return f" {operator} ".join(random.sample(["v", network(random)], 2))


def prefix_condition(random: Random) -> str:
    return random.choice([comparison(random), f"v ^@ {text(random)}", f"v LIKE '{word(random)}%'"])


def lexeme(random: Random) -> str:
    return word(random) or "abc"


def tsvector(random: Random) -> str:
    entries = (f"{lexeme(random)}:{random.randint(1, 5)}{random.choice('ABD')}" for _ in range(random.randrange(6)))
    return f"'{' '.join(entries)}'::tsvector"


def tsquery(random: Random, depth: int, choose: Callable[[Random], str] = lexeme) -> str:
    form = random.choice(["&", "&", "|", "|", "<->", "<2>", "<0>", "!", "", ""]) if depth else ""
    if not form:
        return choose(random) + random.choice(["", "", "", "", ":*", ":A", ":*BD"])
    left = "" if form == "!" else tsquery(random, depth - 1, choose)
    return f"({left} {form} {tsquery(random, depth - 1, choose)})"


def text_match(random: Random) -> str:
    return " @@ ".join(random.sample(["v", f"'{tsquery(random, random.randrange(4))}'::tsquery"], 2))


def syllables(random: Random, most: int, *others: str) -> str:
    return "".join(random.choices(["abc", "abc", "bca", "ab", "C", "1", " ", "-", *others], k=random.randint(0, most)))


def trigram_condition(random: Random) -> str:
    regex = syllables(
        random, 3, "^", "$", ".", "|", "c*", "b+", "a{0,2}", "(abc|bca)", "(?:cab)?", "[ab]", r"\s", r"\y"
    )
    return random.choice(
        [
            f"v {random.choice(['LIKE', 'ILIKE'])} '%{syllables(random, 3, '%', '_')}%'",
            f"v {random.choice(['LIKE', '='])} '{syllables(random, 3, '%', '%')}'",
            f"v {random.choice(['~', '~*'])} '{regex}'",
            f" {random.choice(['%', '<%', '%>', '<<%', '%>>'])} ".join(
                random.sample(["v", f"'{syllables(random, 3)}'"], 2)
            ),
        ]
    )


INTEGERS = [-(2**63), -300, -1, 0, 1, 3, 4, 5, 15, 16, 17, 64, 2**40, 2**63 - 2]
NUMBERS = ["-Infinity", "-1e400", -1, "-1e-400", 0, 1, "1.00000000000000000001", 1.5, 1000, "Infinity", "NaN"]
TIMES = ["-infinity", "1960-01-01", "2030-01-01", "2030-01-01 00:00:00.000001", "2030-01-02", "infinity"]
GIST = ["gist (v)", "gist (m, v)"]
GIN = ["gin (v)", "gin (m, v)"]

KINDS = {
    "integer range": ranges("int8range", "int8", INTEGERS, [*GIST, "spgist (v)", "brin (v, m)"]),
    "numeric range": ranges("numrange", "numeric", NUMBERS, GIST),
    "multirange": ranges("tsmultirange", "timestamp", TIMES, GIST),
    "network": Kind("inet", ["gist (v inet_ops)", "spgist (v)", "brin (v)"], network, network_condition),
    "text prefix": Kind("text", ["spgist (v)", "bloom (v, m)"], text, prefix_condition, ("bloom",)),
    "jsonb": Kind("jsonb", [*GIN, "gin (v jsonb_path_ops)"], jsonb, jsonb_condition),
    "jsonb expression": Kind(
        "jsonb",
        ["gin ((v -> 'a'))"],
        lambda random: f"jsonb_build_object('{word(random)}', {jsonb(random)})",
        lambda random: f"v -> 'a' @> {jsonb(random, 1)}",
    ),
    "text array": Kind("text[]", GIN, text_array, array_condition(text_array)),
    "numeric array": Kind("numeric[]", GIN, numeric_array, array_condition(numeric_array)),
    "hstore": Kind(
        "hstore",
        [*GIN, "gist (v)"],
        hstore,
        lambda random: random.choice([existence(random), f"v @> {hstore(random, 2)}"]),
        ("hstore",),
    ),
    "ltree": Kind("ltree", ["gist (v)"], ltree, ltree_condition("=", "<", "<=", ">", ">="), ("ltree",)),
    "ltree array": Kind("ltree[]", ["gist (v)"], ltree_array, ltree_condition("<@", "@>"), ("ltree",)),
    "intarray": Kind("int[]", ["gist (v)", "gin (v gin__int_ops)"], integer_array, integer_condition, ("intarray",)),
    "tsvector": Kind("tsvector", [*GIN, "gist (v)"], tsvector, text_match),
    "tsquery": Kind(
        "tsquery",
        ["gist (v)"],
        lambda random: f"'{tsquery(random, 2)}'::tsquery",
        lambda random: f"v @> '{tsquery(random, 1)}'",
    ),
    "trigram": Kind(
        "varchar(99)",
        ["gin (v gin_trgm_ops)", "gist (v gist_trgm_ops)"],
        lambda random: f"'{syllables(random, 6)}'",
        trigram_condition,
        ("pg_trgm",),
    ),
    "scalar": Kind("varchar(400)", [*GIN, "gist (v, m)"], text, comparison, ("btree_gist",)),
}
