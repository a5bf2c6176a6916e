"""Usage: program.py NAME WORKERS SEEDS, with commas in the lists. Uses the SDK in PYTHONPATH.

Works under NAME until its input closes, and submits each case to each of WORKERS. Prints one line of JSON: by
worker, kind and seed, what has arrived, or null if the SDK has rejected the value or failed the job.
"""

import functools
import json
import os
import sys
import threading

import django
import pydantic
from django.conf import settings
from django.core.management import call_command
from django.tasks import task
from values import User, values

import gearmesh

NAME, WORKERS, SEEDS = sys.argv[1], sys.argv[2].split(","), [*map(int, sys.argv[3].split(","))]
assert gearmesh.__file__.startswith(os.environ["PYTHONPATH"])
BACKEND = {"BACKEND": "gearmesh.django.Backend", "QUEUES": ["default", *WORKERS]}
settings.configure(INSTALLED_APPS=["gearmesh.django"], TASKS={"default": BACKEND})
django.setup()


@task
def show(*args, **kwargs):
    return repr((args, kwargs))


@task
def produce(kind, seed):
    return values(seed)[kind][1]


def logged(handler):
    @functools.wraps(handler)
    def wrapper(*args, **kwargs):
        return handler(*args, **kwargs)

    return wrapper


def cases(app, worker, vat):
    """Defines the handlers. Returns by kind a function that submits the job of a seed."""
    found = {}

    def case(kind, handler, input=lambda seed: seed):
        function = app.function(f"{worker}/{kind}", attempts=1)(handler)
        found[kind] = lambda seed: function.submit(input(seed))
        return function

    def cases_of(kind, declared):
        def value(seed):
            return values(seed)[kind][1]

        def take(given: declared):
            return repr(given)

        def give(seed) -> declared:
            return value(seed)

        def resume(seed, ctx):
            if ctx.snoozes:
                return repr(ctx.checkpoint)
            ctx.save_checkpoint(value(seed))
            raise gearmesh.Snooze(0)

        def durable(seed, step: "gearmesh.Steps"):
            return repr(step.run("value", give, seed))

        case(f"input: {kind}", take, value)
        case(f"result: {kind}", give)
        case(f"untyped result: {kind}", value)
        case(f"checkpoint: {kind}", resume)
        if hasattr(gearmesh, "Steps"):
            case(f"step: {kind}", durable)
        found[f"task input: {kind}"] = lambda seed: show.using(queue_name=worker).enqueue(x=value(seed))
        found[f"task result: {kind}"] = lambda seed: produce.using(queue_name=worker).enqueue(kind, seed)

    for kind, (declared, _) in values(0).items():
        cases_of(kind, declared)
    invoice = pydantic.create_model("Invoice", vat=(int, vat))

    def bill(given: invoice):
        return given.vat

    def patch(user: User):
        return user.model_dump(exclude_unset=True)

    async def greet(user: User, ctx: gearmesh.Context, *, word="hi"):
        return f"{word} {user!r} {sorted(ctx.metadata.items())} {ctx.content_type}"

    def plain(word, user: User, context):
        return f"{word} {user!r} {context.attempt}"

    def user(seed):
        return User(userId=seed, name=None)

    def parent(seed, step: "gearmesh.Steps"):
        """Each child returns its metadata, with the hash by which a journal finds it again."""
        return step.map("greet", child, [user(seed), user(0)])

    case("changed default", bill, lambda _: invoice())
    case("unset fields", patch, user)
    child = case("async handler", greet, user)
    case("decorated partial", functools.partial(logged(plain), "hi"), user)
    if hasattr(gearmesh, "Steps"):
        case("children", parent)
    return found


def attempt(call, *args):
    try:
        return call(*args)
    except (gearmesh.InvalidPayload, gearmesh.JobFailed, TypeError, ValueError):
        return None


def observe(worker):
    app = gearmesh.App(timeout=120)
    submits = cases(app, worker, vat=19)
    jobs = {kind: [attempt(submit, seed) for seed in SEEDS] for kind, submit in submits.items()}

    def result(job):
        return job and repr(app.job(job.id).result(timeout=300))

    return {kind: [attempt(result, job) for job in submitted] for kind, submitted in jobs.items()}


cases(handlers := gearmesh.App(timeout=120), NAME, vat=7)
gearmesh.Worker(handlers, concurrency=16).start()
command = ("gearmesh_worker", "--queue", NAME, "--concurrency", "8")
threading.Thread(target=call_command, args=command, daemon=True).start()
print(json.dumps({worker: observe(worker) for worker in WORKERS}), flush=True)
sys.stdin.read()
