"""A Django database backend that opens the cluster in Django's own process.

```python
DATABASES = {"default": {"ENGINE": "aurora_engine.django", "HOST": "data/shop"}}
```

``HOST`` is the cluster's directory. ``NAME`` and ``USER`` default to ``aurora`` and ``admin``, and ``CLUSTER`` holds
options for ``aurora_engine.open``. All other settings are those of Django's PostgreSQL backend.
"""
