site_name: aurora-engine
site_description: A transactional database for Python, PostgreSQL and MySQL clients that implements Amazon Aurora's storage design
docs_dir: docs
site_dir: site
exclude_docs: |
  *.py
  __pycache__/
strict: true
theme:
  name: material
  font: false
  features: [navigation.sections, content.code.copy, toc.follow]
plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [python]
          options:
            # The sources and the stub of the compiled module are read, not imported, so no build is needed.
            allow_inspection: false
            docstring_options: {warnings: false}
            extensions: [docs/griffe_extension.py]
            filters: ["!^_"]
            inherited_members: true
            members_order: source
            show_bases: false
            show_if_no_docstring: true
            show_root_full_path: false
            show_root_heading: true
            show_source: false
nav:
  - Start: index.md
  - when-to-use.md
  - Tutorial: tutorial.md
  - Connect an application:
      - how-to/serve.md
      - how-to/django-and-sqlalchemy.md
      - how-to/move-from-postgresql.md
      - how-to/move-from-mysql.md
  - Embed it in Python:
      - how-to/sql.md
      - how-to/schema.md
      - how-to/transactions.md
      - how-to/queries.md
      - how-to/bulk-load.md
      - how-to/frames.md
      - how-to/asyncio.md
      - how-to/web-services.md
      - how-to/replicas-and-failover.md
      - how-to/search.md
      - how-to/change-data-capture.md
      - how-to/notifications.md
      - how-to/test-with-faults.md
  - Run it in production:
      - how-to/production.md
      - how-to/security.md
      - how-to/troubleshooting.md
      - how-to/backup-and-restore.md
      - how-to/time-travel.md
      - how-to/console.md
      - how-to/encryption.md
      - how-to/operate-nodes.md
      - how-to/run-on-several-machines.md
      - how-to/deploy.md
      - how-to/rotate-certificates.md
      - how-to/disaster-recovery.md
  - Reference:
      - reference/guarantees.md
      - reference/limits.md
      - reference/memory.md
      - reference/options.md
      - reference/cli-and-verify.md
      - reference/server.md
      - reference/compatibility.md
      - PostgreSQL's dialect:
          - reference/sql.md
          - reference/sql/differences.md
          - reference/sql/types.md
          - reference/sql/tables.md
          - reference/sql/changes.md
          - reference/sql/locks.md
          - reference/sql/roles.md
          - reference/sql/routines.md
          - reference/sql/json.md
          - reference/sql/search.md
          - reference/sql/settings.md
          - reference/sql/monitoring.md
          - reference/sql/subscriptions.md
          - reference/sql/publications.md
      - MySQL's dialect:
          - reference/mysql.md
          - reference/mysql/differences.md
          - reference/mysql/schema.md
          - reference/mysql/sessions.md
          - reference/mysql/catalog.md
          - reference/mysql/replication.md
      - reference/types.md
      - reference/expressions.md
      - reference/files.md
      - reference/errors.md
      - reference/s3.md
      - reference/status-events-metrics.md
      - reference/audit-log.md
      - reference/benchmarks.md
      - reference/upgrading.md
      - reference/glossary.md
      - reference/api.md
      - File formats:
          - reference/formats/page.md
          - reference/formats/redo.md
          - reference/formats/node.md
          - reference/formats/manifest.md
          - reference/formats/sql-calls.md
          - reference/formats/vector-indexes.md
          - reference/formats/backup.md
          - reference/formats/encryption.md
          - reference/formats/change-log.md
  - Design:
      - design/overview.md
      - Storage:
          - design/commit.md
          - design/replication.md
          - design/recovery.md
          - design/timelines.md
          - design/storage-node.md
          - design/encodings.md
          - design/repair-and-membership.md
          - design/backup.md
          - design/encryption.md
      - Transactions:
          - design/engine.md
          - design/locks.md
          - design/large-transactions.md
          - design/change-log.md
          - design/runtime.md
      - Processes and machines:
          - design/shared-mode.md
          - design/distributed.md
      - SQL:
          - design/sql.md
          - design/planner.md
          - design/sql-execution.md
          - design/query.md
          - design/sql-catalog.md
          - design/search-indexes.md
      - design/performance.md
      - design/invariants.md
  - Contributing:
      - contributing/development.md
      - contributing/releasing.md
      - contributing/extending-sql.md
      - contributing/simulator.md
      - contributing/concurrency-tests.md
      - contributing/soak-and-fuzz.md
      - contributing/power-cuts.md
validation:
  nav:
    omitted_files: warn
    not_found: warn
  links:
    anchors: warn
markdown_extensions:
  - admonition
  - tables
  - toc: {permalink: true}
  - pymdownx.highlight
  - pymdownx.superfences
