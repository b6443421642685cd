import os

import optuna


def objective(trial):
    trial.report(trial.suggest_float("x", 0, 1), step=0)
    trial.set_user_attr("tags", ["é", trial.number])
    return (trial.number - 7) ** 2


url = os.environ["DATABASE_URL"].replace("mysql:", "mysql+pymysql:")
study = optuna.create_study(study_name="first", storage=url)
study.optimize(objective, n_trials=12, n_jobs=3)
print([(trial.number, trial.value) for trial in study.trials], study.best_trial.user_attrs)
optuna.copy_study(from_study_name="first", from_storage=url, to_storage=url, to_study_name="second")
optuna.delete_study(study_name="first", storage=url)
print([(each.study_name, each.n_trials) for each in optuna.get_all_study_summaries(url)])
