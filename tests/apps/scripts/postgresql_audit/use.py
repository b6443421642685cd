import sqlalchemy as sa
from postgresql_audit import versioning_manager
from sqlalchemy import orm

Base = orm.declarative_base()
versioning_manager.init(Base)


class Article(Base):
    __tablename__ = "article"
    __versioned__ = {"exclude": ["views"]}  # noqa: RUF012 - the library requires a dict
    id = sa.Column(sa.Integer, primary_key=True)
    title = sa.Column(sa.Text)
    views = sa.Column(sa.Integer)


orm.configure_mappers()
engine = sa.create_engine("postgresql+psycopg2://")
Activity = versioning_manager.activity_cls
for model in (versioning_manager.transaction_cls, Activity, Article):
    model.__table__.create(engine)
versioning_manager.values = {"actor_id": "ada"}
with orm.Session(engine) as session:
    article = Article(title="Draft", views=0)
    session.add(article)
    session.commit()
    article.title, article.views = "Final", 1
    session.commit()
    session.delete(article)
    session.commit()
    for activity in session.query(Activity).order_by(Activity.id):
        print(activity.verb, activity.old_data, activity.changed_data, activity.transaction.actor_id)
