telemetry:
  enabled: false
storage:
  postgres:
    postgres_url: postgresql+psycopg2://
