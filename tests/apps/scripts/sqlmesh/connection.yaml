disable_anonymized_analytics: true
model_defaults: { dialect: postgres, start: 2020-01-01 }
gateways:
  test:
    connection:
      type: postgres
      host: "{{ env_var('PGHOST') }}"
      port: "{{ env_var('PGPORT') }}"
      user: "{{ env_var('PGUSER') }}"
      password: "{{ env_var('PGPASSWORD') }}"
      database: "{{ env_var('PGDATABASE') }}"
