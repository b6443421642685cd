//! Serves a database to PostgreSQL clients.
