"""An independent reader that checks every object of a backup or a cluster, and rebuilds every table from bytes.

It shares no storage code with the engine, and is written to be read as the specification of the formats.

| Modules | Subject |
|---|---|
| ``encoding`` | checksums, ciphers, compressed blocks, integers, values and rows |
| ``pages`` | the page formats |
| ``storage`` | log records, layers and blobs, and the reconstruction of a page |
| ``tables`` | the catalogue, schemas, rows and digests |
| ``cluster`` | a cluster's directory: manifest, WALs and nodes |
| ``backup`` | a backup in an object store |
| ``history``, ``commits``, ``doubtful_times`` | timelines and points in time |
| ``run``, ``rebuild`` | the verification itself |
| ``report``, ``checked``, ``damage`` | its results |

In this package, a ``History`` is a timeline, a ``Moment`` is a commit on a timeline, and a ``floor`` field is a garbage
collection (GC) horizon. A record's *origin* is the volume that wrote it. In the byte layouts, a bare number is a size
in bytes, and a field named ``zero`` is padding. ``docs/reference/glossary.md`` defines the other terms.
"""

from aurora_engine.verifier.checked import Checked
from aurora_engine.verifier.damage import Problem
from aurora_engine.verifier.report import Report, TableReport

__all__ = ["Checked", "Problem", "Report", "TableReport"]
