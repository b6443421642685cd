c = get_config()  # noqa: F821 - JupyterHub provides it
c.JupyterHub.db_url = "postgresql+psycopg2://"
c.JupyterHub.authenticator_class = "dummy"
c.Authenticator.allowed_users = {"ada", "bo"}
c.Authenticator.admin_users = {"ada"}
