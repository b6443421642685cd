from airflow.sdk import dag, task


@task
def double(number):
    return 2 * number


@task
def total(numbers):
    return sum(numbers)


@dag
def totals():
    total(double.expand(number=[1, 2]))


totals()
