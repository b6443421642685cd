import itertools
import os
import random
import uuid

from langchain_core.embeddings import Embeddings
from langchain_postgres import Column, PGEngine, PGVector, PGVectorStore
from langchain_postgres.v2.hybrid_search_config import HybridSearchConfig
from langchain_postgres.v2.indexes import HNSWIndex, IVFFlatIndex

DIMENSIONS = 16
PAIRS = list(itertools.product(["cats", "dogs", "owls", "bees"], ["sleeping", "hunting", "singing", "flying"]))
TEXTS = [" ".join(pair) for pair in PAIRS]
METADATA = [{"animal": animal, "page": page} for page, (animal, _) in enumerate(PAIRS)]
IDS = [str(uuid.UUID(int=page)) for page in range(len(PAIRS))]
FILTERS = [None, {"animal": "owls"}, {"page": {"$between": (3, 9)}}, {"animal": {"$in": ["dogs", "bees"]}}]


class WordSums(Embeddings):
    def embed_query(self, text):
        words = [random.Random(word) for word in text.split()]
        return [sum(word.gauss() for word in words) for _ in range(DIMENSIONS)]

    def embed_documents(self, texts):
        return [self.embed_query(text) for text in texts]


def search(store):
    for condition in FILTERS:
        found = store.similarity_search_with_score("cats singing loudly", k=3, filter=condition)
        print([(document.page_content, round(distance, 4)) for document, distance in found])
    print([document.page_content for document in store.max_marginal_relevance_search("owls", k=3)])


def fill(store):
    store.add_texts(TEXTS, METADATA, ids=IDS)
    store.add_texts(["cats purring"], METADATA[:1], ids=IDS[:1])
    store.delete(IDS[-1:])
    print(store.get_by_ids(IDS[:1]))


def url(driver):
    return os.environ["DATABASE_URL"].replace("postgresql:", f"postgresql+{driver}:")


collection = PGVector(WordSums(), connection=url("psycopg"), collection_name="notes")
fill(collection)
search(collection)
collection.delete_collection()

engine = PGEngine.from_connection_string(url("asyncpg"))
columns = [Column("animal", "text"), Column("page", "integer")]
engine.init_vectorstore_table("notes", DIMENSIONS, metadata_columns=columns)
table = PGVectorStore.create_sync(engine, WordSums(), "notes", metadata_columns=["animal", "page"])
fill(table)
for index in (HNSWIndex(), IVFFlatIndex(lists=1)):
    table.apply_vector_index(index, name="nearest")
    table.reindex("nearest")
    print(table.is_valid_index("nearest"))
    search(table)
    table.drop_vector_index("nearest")

config = HybridSearchConfig(tsv_column="words")
engine.init_vectorstore_table("hybrid", DIMENSIONS, hybrid_search_config=config)
hybrid = PGVectorStore.create_sync(engine, WordSums(), "hybrid", hybrid_search_config=config)
fill(hybrid)
hybrid.apply_hybrid_search_index()
print([document.page_content for document in hybrid.similarity_search("owls hunt", k=3)])
