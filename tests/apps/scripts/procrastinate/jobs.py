import procrastinate

app = procrastinate.App(connector=procrastinate.PsycopgConnector())


@app.task(retry=1)
def invert(number):
    return 1 / number


def defer():
    with app.open():
        invert.configure(priority=5).defer(number=0)
        invert.configure(lock="account").batch_defer(*({"number": number} for number in range(1, 4)))
        once = invert.configure(queueing_lock="report")
        job = once.defer(number=7)
        try:
            once.defer(number=8)
        except procrastinate.exceptions.AlreadyEnqueued as error:
            print(error)
        print(app.job_manager.cancel_job_by_id(job))
