telemetry:
  enabled: false
storage:
  mysql:
    mysql_db:
      hostname: { env: MYSQL_HOST }
      port: { env: MYSQL_TCP_PORT }
      username: { env: MYSQL_USER }
      password: { env: MYSQL_PWD }
      db_name: { env: MYSQL_DATABASE }
