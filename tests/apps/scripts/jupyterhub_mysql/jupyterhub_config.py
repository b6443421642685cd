import os

c = get_config()  # noqa: F821 - JupyterHub provides it
c.JupyterHub.db_url = os.environ["DATABASE_URL"].replace("mysql:", "mysql+pymysql:")
c.JupyterHub.authenticator_class = "dummy"
c.Authenticator.allowed_users = {"ada", "bo"}
c.Authenticator.admin_users = {"ada"}
