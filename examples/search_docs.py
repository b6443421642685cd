"""Searches this project's manual by words and by meaning, in one SQL query.

```
python examples/search_docs.py ["QUESTION" ...]
```

The embeddings come from latent semantic analysis, which places words near each other if they occur in the same
sections. It needs only NumPy. A real service would call an embedding model, and keep the same table and query.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path

import numpy as np

import aurora_engine as au

DOCS = Path(__file__).parents[1] / "docs"
DIMENSIONS = 96
QUESTIONS = ("undo a mistake", "misspelled names", "restore a backup from S3")

TABLE = f"""
CREATE TABLE sections (
    id serial PRIMARY KEY, page text, heading text, body text, embedding vector({DIMENSIONS}),
    words tsvector GENERATED ALWAYS AS (
        setweight(to_tsvector('english', heading), 'A') || to_tsvector('english', body)) STORED)
"""

# A rank and a distance have different scales, so a section scores by its place in each list.
SEARCH = """
WITH by_words AS (
    SELECT id, ts_rank(words, query) AS score FROM sections, websearch_to_tsquery('english', $1) query
    WHERE words @@ query ORDER BY score DESC LIMIT 20
), by_meaning AS (
    SELECT id, embedding <=> $2::vector AS distance FROM sections
    WHERE vector_norm($2::vector) > 0 ORDER BY distance LIMIT 20
), places AS (
    SELECT id, 'words' AS method, rank() OVER (ORDER BY score DESC) FROM by_words
    UNION ALL SELECT id, 'meaning', rank() OVER (ORDER BY distance) FROM by_meaning
), best AS (
    SELECT id, sum(1.0 / (60 + rank)) AS score, string_agg(method, ' and ' ORDER BY method DESC) AS methods
    FROM places GROUP BY id ORDER BY score DESC, id LIMIT 3
)
SELECT page, heading, methods,
    ts_headline('english', body, websearch_to_tsquery('english', $1), 'StartSel=*, StopSel=*, MaxWords=18')
FROM best JOIN sections USING (id) ORDER BY score DESC, id
"""


class Embedder:
    """Maps the lexemes of a text to a vector."""

    def __init__(self, documents: list[list[str]]) -> None:
        vocabulary = sorted({lexeme for document in documents for lexeme in document})
        self.numbers = {lexeme: number for number, lexeme in enumerate(vocabulary)}
        matrix = np.zeros((len(documents), len(vocabulary)), dtype="float32")
        for row, document in zip(matrix, documents, strict=True):
            row[[self.numbers[lexeme] for lexeme in document]] = len(document) ** -0.5
        rarity = np.log(len(documents) / np.count_nonzero(matrix, axis=0)).astype("float32")
        topics = np.linalg.svd(matrix * rarity, full_matrices=False)[2][:DIMENSIONS]
        self.vectors = (topics * rarity).T

    def embed(self, lexemes: list[str]) -> np.ndarray:
        """Return the sum of the vectors of the known lexemes."""
        return np.asarray(self.vectors[[self.numbers[of] for of in lexemes if of in self.numbers]].sum(axis=0))


def load(db: au.Cluster) -> Embedder:
    """Store each section of the manual with its words and its embedding."""
    db.sql("CREATE EXTENSION vector")
    db.sql(TABLE)
    for path in sorted(DOCS.rglob("*.md")):
        # Leave out code blocks and the targets of links.
        prose = re.sub(r"```.*?```|(?<=\])\(.*?\)", "", path.read_text(encoding="utf-8"), flags=re.DOTALL)
        for section in re.split(r"^#+ ", prose, flags=re.MULTILINE)[1:]:
            heading, _, body = section.partition("\n")
            row = [path.relative_to(DOCS).as_posix(), heading, " ".join(re.sub(r"[`|\[\]]|---", " ", body).split())]
            db.sql("INSERT INTO sections (page, heading, body) VALUES ($1, $2, $3)", row)
    documents = db.sql("SELECT id, tsvector_to_array(words) FROM sections WHERE length(words) > 5").to_list()
    embedder = Embedder([lexemes for _, lexemes in documents])
    for key, lexemes in documents:
        db.sql("UPDATE sections SET embedding = $1 WHERE id = $2", [embedder.embed(lexemes), key])
    db.sql("CREATE INDEX ON sections USING gin (words)")
    db.sql("CREATE INDEX ON sections USING hnsw (embedding vector_cosine_ops)")
    print(f"indexed {len(documents)} sections")
    return embedder


def main() -> None:
    """Print the best three sections for each question."""
    with au.open(memory=True) as db:
        embedder = load(db)
        for question in sys.argv[1:] or QUESTIONS:
            print(f"\n{question}")
            [(lexemes,)] = db.sql("SELECT tsvector_to_array(to_tsvector('english', $1))", [question])
            for page, heading, methods, excerpt in db.sql(SEARCH, [question, embedder.embed(lexemes)]):
                print(f"  {page}: {heading} (by {methods})\n      {excerpt}")


if __name__ == "__main__":
    main()
