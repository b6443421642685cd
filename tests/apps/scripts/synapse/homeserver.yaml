# The server neither listens nor contacts another one.
server_name: example.test
listeners: []
report_stats: false
trusted_key_servers: []
federation_domain_whitelist: []
signing_key_path: signing.key
macaroon_secret_key: for tests
database: { name: psycopg2, allow_unsafe_locale: true, args: { dbname: app } }
