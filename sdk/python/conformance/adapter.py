"""Adapter for the conformance suite. test/conformance/README.md describes its commands and events.

The argument selects how handlers run: threads, asyncio or processes. Instructions reach a handler through a
file, so that it may be in another process.
"""

import asyncio
import base64
import contextlib
import ctypes
import fcntl
import importlib.util
import itertools
import json
import os
import shutil
import sys
import tempfile
import threading
import time
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path

import gearmesh

TIMEOUT = int(os.environ.get("ADAPTER_TIMEOUT_MS", "0")) / 1000 or None
app = gearmesh.App(os.environ.get("ADAPTER_ENDPOINT") or None, timeout=TIMEOUT or 90)
drifts = itertools.count()
printing = threading.Lock()


@dataclass
class Visitor:
    name: str
    numbers: list[int]


@dataclass
class Member(Visitor):
    tenant: str


@dataclass
class Greeting:
    text: str
    sum: int
    language: str


greet = app.declare("greet", Visitor, Greeting)
alert = app.declare("alert", gearmesh.FailedJob, gearmesh.FailedJob)
DEFINITIONS = {
    "watched": app.declare("watched", bytes, bytes, on_failure=alert),
    "once": app.declare("once", bytes, bytes, at_most_once=True),
    "defined": app.declare(
        "defined",
        bytes,
        bytes,
        attempts=3,
        backoff=gearmesh.Backoff(initial=0.01, max=0.02),
        run_timeout=600,
        retention=3600,
        priority="low",
        unique=lambda _: "u",
    ),
}


@app.around_submit
def seal(job):
    if job.function == "sealed":
        job.payload = b"sealed"
    yield


def swallow(ctx):
    with contextlib.suppress(BaseException if ctx.function in ("guarded", "durable") else ()):
        yield


def raw(name, **options):
    return DEFINITIONS.get(name) or app.declare(name, bytes, bytes, **options)


def greeting(visitor):
    text = object() if visitor.name == "unencodable" else f"Hello {visitor.name}"
    return Greeting(text, sum(visitor.numbers), "python")


def emit(event, **fields):
    with printing:
        fcntl.lockf(lock_file(), fcntl.LOCK_EX)
        print(json.dumps({"is": event, **fields}), flush=True)
        fcntl.lockf(lock_file(), fcntl.LOCK_UN)


@cache
def lock_file():
    return os.open(Path(os.environ["ADAPTER_FOLDER"], "lock"), os.O_RDWR | os.O_CREAT)


def text_of(data):
    return base64.b64encode(data or b"").decode()


def steps_of(token):
    return Path(os.environ["ADAPTER_FOLDER"], str(token))


def block(path):
    """Reads a named pipe to its end with C calls that keep the GIL."""
    libc = ctypes.PyDLL(None)
    descriptor = libc.open(path.encode(), os.O_RDONLY)
    while libc.read(descriptor, ctypes.create_string_buffer(64), 64) > 0:
        pass
    libc.close(descriptor)


def attempt(payload, ctx):
    """Yields while it waits for an instruction, and returns the result."""
    if "block" in ctx.metadata:
        block(ctx.metadata["block"])
    token = ctx.lease_token
    steps_of(token).touch()
    emit(
        "job",
        token=token,
        id=ctx.job_id,
        function=ctx.function,
        attempt=ctx.attempt,
        payload=text_of(payload),
        key=ctx.key,
        metadata=ctx.metadata,
        schedule_id=ctx.schedule_id,
        nominal_ms=round(ctx.nominal_at.timestamp() * 1000) if ctx.nominal_at else 0,
        checkpoint=text_of(ctx.checkpoint),
    )
    is_reported, line = ctx.function == "unaware", ""
    with steps_of(token).open() as steps:
        while True:
            if not is_reported and ctx.interruption is not None:
                is_reported = True
                emit("aborted", token=token, why=ctx.interruption.reason)
            line += steps.readline()
            if not line.endswith("\n"):
                yield
                continue
            step, line = json.loads(line), ""
            if step["how"] == "return":
                return base64.b64decode(step["result"])
            try:
                perform(step, ctx)
            except Exception as error:
                if step.get("wrap") == "cause":
                    raise RuntimeError("wrapper") from error
                if step.get("wrap") == "group":
                    raise ExceptionGroup("wrapper", [error]) from None
                raise


def perform(step, ctx):
    pauses = {name: step[name] for name in ("pause_key", "pause_limit") if name in step}
    match step["how"]:
        case "progress":
            ctx.progress(step["done"], step["total"])
        case "cost":
            ctx.cost = step["cost"]
        case "log":
            ctx.log(step["text"])
        case "checkpoint":
            try:
                ctx.save_checkpoint(base64.b64decode(step["value"]))
                emit("saved", token=ctx.lease_token, ok=True)
            except (gearmesh.GearmeshError, gearmesh.Interrupted):
                emit("saved", token=ctx.lease_token, ok=False)
        case "throw":
            raise ValueError(step["message"])
        case "panic" | "exit":
            sys.exit(step.get("message"))
        case "permanent":
            raise gearmesh.PermanentError(step["message"])
        case "retry":
            raise gearmesh.RetryLater(step["ms"] / 1000, **pauses)
        case "snooze":
            raise gearmesh.Snooze(step["ms"] / 1000, **pauses)


def in_thread(payload, ctx):
    steps = attempt(payload, ctx)
    try:
        while True:
            next(steps)
            time.sleep(0.02)
    except StopIteration as end:
        return end.value


async def leave(code):
    sys.exit(code)


async def on_loop(payload, ctx):
    steps = attempt(payload, ctx)
    while True:
        try:
            next(steps)
            await asyncio.sleep(0.02)
        except StopIteration as end:
            return end.value
        except SystemExit as end:
            await asyncio.gather(leave(end.code))
        except asyncio.CancelledError:
            pass


def act(kind, name, id):
    emit("ran", name=name)
    if kind == "fail":
        raise gearmesh.PermanentError("refused", code="REFUSED")
    return id


def take(step, planned, run, sleep, wait, map):
    kind, name = planned["kind"], planned["name"]
    if kind == "map":
        drift = next(drifts) if planned.get("drift") else 0
        return map(name, app.declare("child", int, int), [input + drift for input in planned["inputs"]])
    if kind in ("sleep", "wait"):
        return (sleep if kind == "sleep" else wait)(name, planned["ms"] / 1000)
    return run(name, act, kind, name, step.id(name))


def durable(plan, step: gearmesh.Steps):
    values = []
    for planned in plan:
        try:
            values.append(take(step, planned, step.run, step.sleep, step.wait, step.map))
        except gearmesh.StepError as error:
            values.append(error.code)
    return [getattr(one, "value", one) for one in values]


async def durable_on_loop(plan, step: gearmesh.Steps):
    values = []
    for planned in plan:
        try:
            values.append(await take(step, planned, step.arun, step.asleep, step.await_signal, step.amap))
        except gearmesh.StepError as error:
            values.append(error.code)
    return [getattr(one, "value", one) for one in values]


def begin_batch(jobs):
    """Returns the jobs for the usual handler."""
    emit("batch", inputs=[job.input for job in jobs])
    if any(job.input == "throw" for job in jobs):
        raise gearmesh.PermanentError("refused", code="REFUSED")
    return [job for job in jobs if job.input == "hold"]


def end_batch(jobs):
    jobs.reverse()
    inputs, refusal = [job.input for job in jobs], gearmesh.PermanentError("refused", code="REFUSED")
    results = [refusal if one == "error" else one.upper() for one in inputs] + [""] * ("long" in inputs)
    return None if "none" in inputs else results[int("short" in inputs) :]


def batch_in_thread(jobs):
    for job in begin_batch(jobs):
        in_thread(b"", job.ctx)
    return end_batch(jobs)


async def batch_on_loop(jobs):
    for job in begin_batch(jobs):
        await on_loop(b"", job.ctx)
    return end_batch(jobs)


def load(mode, functions, batch):
    if {"guarded", "durable"} & {*functions}:
        app.around_handler(swallow)
    for name in {*functions, "g"}:
        if name == "greet":
            greet.handle(greeting)
        elif name == "alert":
            alert.handle(lambda failed: failed)
        elif name == "batched":
            function = app.declare(name, str, str, run_timeout=batch.get("timeout_ms", 0) / 1000 or None)
            handle = function.handle_batch(size=batch["size"], wait=batch["wait_ms"] / 1000)
            handle(batch_on_loop if mode == "asyncio" else batch_in_thread)
        elif name == "durable":
            app.function(name)(durable_on_loop if mode == "asyncio" else durable)
        else:
            is_async = mode == "asyncio" and name != "unaware"
            raw(name).handle(on_loop if is_async else in_thread)
    return app


class Adapter:
    def __init__(self, mode):
        self.mode = mode
        self.worker = None
        self.functions = []

    def call(self, function, method, value, **options):
        if self.mode == "asyncio":
            return asyncio.run(getattr(function, f"a{method}")(value, **options))
        return getattr(function, method)(value, **options)

    def submit(self, command):
        debounce = gearmesh.Debounce(command["debounce"], 1) if "debounce" in command else None
        function = raw(command["function"], key=command.get("key"), unique=debounce)
        function = function.using(at_most_once=command.get("at_most_once"), cost=command.get("cost"))
        if command.get("misspelt"):
            function = function.using(delai=1)
        job = self.call(function, "submit", base64.b64decode(command["payload"]))
        emit("done", ref=command["ref"], id=job.id)

    def run(self, command):
        function = raw(command["function"])
        result = self.call(function, "run", base64.b64decode(command["payload"]))
        emit("done", ref=command["ref"], result=text_of(result))

    def batch(self, command):
        self.call(raw(command["function"]), "submit_many", [b""] * command["count"])
        emit("done", ref=command["ref"])

    def list(self, command):
        jobs = [*app.jobs(function=command["function"], key=command["key"])]
        emit("done", ref=command["ref"], output=len(jobs))

    def lossy(self, command):
        self.call(app.declare(command["function"], Visitor), "submit", Member("Ada", [], "acme"))
        emit("done", ref=command["ref"])

    def outbox(self, command):
        # The oldest packages have the earlier driver.
        driver = importlib.import_module("psycopg" if importlib.util.find_spec("psycopg") else "psycopg2")
        with contextlib.closing(driver.connect(command["url"])) as connection:
            connection.autocommit = True
            raw("f").submit_in_transaction(connection, b"")
        emit("done", ref=command["ref"])

    def signal(self, command):
        app.job(command["id"]).signal(command["name"], command["text"])
        emit("done", ref=command["ref"])

    def typed(self, command):
        output = self.call(greet, "run", Visitor(**command["input"]), timeout=TIMEOUT)
        emit("done", ref=command["ref"], output=vars(output))

    def work(self, command):
        self.functions = command["functions"]
        self.worker = gearmesh.Worker(
            partial(load, self.mode, command["functions"], command.get("batch")),
            functions=self.functions,
            concurrency=command["concurrency"],
            processes=int(self.mode == "processes"),
            stop_timeout=command.get("stop_ms", 60_000) / 1000,
        )
        threading.Thread(target=answer, args=(lambda _: self.worker.run(), command), daemon=True).start()

    def stuck(self, command):
        emit("done", ref=command["ref"], output=self.worker.stuck)

    def stop(self, command):
        self.worker.stop()
        emit("stopped")

    def execute(self, command):
        if command["do"] == "step":
            with steps_of(command["token"]).open("a") as steps:
                steps.write(json.dumps(command) + "\n")
        elif command["do"] == "offer":
            self.worker.offer([*self.functions, command["function"]])
        elif command["do"] == "work":
            answer(self.work, command)
        elif command.get("fork"):
            with printing:
                child = os.fork()
            if child == 0:
                answer(self.submit, command)
                os._exit(0)
        else:
            action = self.typed if command["do"] == "call" else getattr(self, command["do"])
            threading.Thread(target=answer, args=(action, command), daemon=True).start()


def answer(action, command):
    try:
        action(command)
    except Exception as error:
        reason = (
            error.failure.code if isinstance(error, gearmesh.JobFailed) else getattr(error, "reason", "OTHER")
        )
        unknown, id = getattr(error, "in_doubt", False), getattr(error, "metadata", {}).get("job_id")
        emit("error", ref=command.get("ref", 0), reason=reason, message=str(error), unknown=unknown, id=id)


if __name__ == "__main__":
    folder = os.environ["ADAPTER_FOLDER"] = tempfile.mkdtemp(dir=sys.argv[2])
    adapter = Adapter(sys.argv[1])
    emit("ready")
    for received in sys.stdin:
        adapter.execute(json.loads(received))
    shutil.rmtree(folder, ignore_errors=True)
    os._exit(0)
