"""Checks of arguments, and the tools for tests. They need no cluster."""

import asyncio
import importlib.util
import json
import pickle
import random
import re
import socket
import threading
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from functools import partial, wraps

import grpc
import pytest
from conftest import ROOT

import gearmesh
from gearmesh import Backoff, Context, Debounce, Progress, Unique
from gearmesh._listing import Filter
from gearmesh._settings import is_loopback, resolve
from gearmesh._status import connection_lost, error_of_call
from gearmesh._transport import Tries
from gearmesh._values import cut, ulids
from gearmesh._worker.send_queue import JobLog
from gearmesh.testing import arun_handler, record, run_handler, run_steps
from gearmesh.v1.worker_pb2 import WorkerPolicy


@dataclass
class Mail:
    to: str


@pytest.fixture
def app():
    """Its endpoint is a port of this test, on which nothing listens."""
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        with gearmesh.App(f"127.0.0.1:{unused.getsockname()[1]}", timeout=0.3) as app:
            yield app


def test_the_version_is_that_of_the_release():
    version = json.loads((ROOT / "package.json").read_text())["version"].replace("-dev", ".dev0")
    assert gearmesh.__version__ == version
    assert f'version = "{version}"' in (ROOT / "sdk/python/pyproject.toml").read_text()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"dealy": 1}, "dealy: unknown option; did you mean delay?"),
        ({"delay": "5m"}, "delay: expected a number of seconds"),
        ({"retention": -1}, "retention: expected a duration from 0"),
        ({"run_timeout": float("nan")}, "run_timeout: expected a duration"),
        ({"run_at": datetime(2030, 1, 1)}, "run_at: expected a datetime with a time zone"),
        ({"attempts": 0}, "attempts: expected a whole number from 1"),
        ({"at_most_once": True, "attempts": 2}, "at_most_once cannot be combined"),
        ({"backoff": 5}, "backoff: expected gearmesh.Backoff"),
        ({"backoff": Backoff(jitter=20)}, "backoff.jitter: expected a number from 0 to 1"),
        ({"priority": 1}, "priority: expected one of high, normal, low"),
        ({"key": ""}, "key: expected a string that is not empty"),
        ({"metadata": {"n": 1}}, "metadata: expected a dict of strings"),
        ({"unique": Unique(None)}, "unique.key: expected a string"),
        ({"unique": Debounce("k", 1), "delay": 1}, "a Debounce cannot be combined with delay"),
        ({"after": "01JBQ7M3Z8X4T6V2N5R9K0W1YC"}, "use app.job(id)"),
        ({"group": "import"}, "group: expected the result of app.group()"),
    ],
)
def test_an_invalid_option_is_named(app, options, message):
    with pytest.raises((TypeError, ValueError), match=re.escape(message)):
        app.declare("f").using(**options)


def test_invalid_definitions_and_inputs(app):
    with pytest.raises(TypeError, match="needs named parameters"):
        app.function("add")(lambda *numbers: sum(numbers))
    with pytest.raises(TypeError, match=r"as in @app\.function"):
        app.function(len)
    send = app.declare("send", Mail)
    for value in (None, {"to": "ada"}, Mail(5)):
        with pytest.raises(gearmesh.InvalidPayload, match="the input of send"):
            send.submit(value)
    send.handle(lambda mail: None)
    with pytest.raises(ValueError, match="already has a handler"):
        app.function("send")(lambda: None)

    @app.function("connect")
    def connect(peer: socket.socket) -> None:
        pass

    with pytest.raises(TypeError, match="the input of connect needs a type that can be written as JSON"):
        gearmesh.Worker(app)


def test_forms_of_handlers(app):
    def greet(word: str, mail: "Mail", context: "gearmesh.Context", *, end: str = ".") -> str:
        return f"{word} {mail.to} {context.attempt}{end}"

    class Greeter:
        async def __call__(self, mail: Mail) -> str:
            return mail.to

    assert run_handler(app.function("a")(partial(greet, "Hi", end="!")), Mail("ada")).result == "Hi ada 1!"
    assert run_handler(app.function("b")(Greeter()), Mail("ada")).result == "ada"


def test_several_arguments_defaults_and_direct_calls(app):
    @app.function("sign", key=lambda given: given["timeout"])
    def sign(ctx, mail: Mail, data: bytes, timeout: int = 2) -> str:
        ctx.save_checkpoint(1)
        return f"{mail.to} {data.hex()} {timeout} {gearmesh.current_context().attempt}"

    ada = Mail("ada")
    assert run_handler(sign, ada, data=b"\xff", attempt=3).result == "ada ff 2 3"
    assert (sign(ada, b"\xff", timeout=5), sign.__name__) == ("ada ff 5 1", "sign")
    with record(app) as recording:
        sign.submit_many([(ada, b""), {"mail": ada, "data": b"", "timeout": 3}])
        sign.submit_in_transaction(None, ada, b"", timeout=4)
    assert [job.key for job in recording.jobs] == ["2", "3", "4"]
    assert recording.jobs[0].payload == b'{"mail":{"to":"ada"},"data":""}'
    with pytest.raises(TypeError, match="missing a required argument: 'data'"):
        sign.submit(ada)
    with pytest.raises(TypeError, match="timeout: also a parameter of sign"):
        sign.run(ada, b"", timeout=1)
    purge = app.function("purge")(lambda days=30: [days])
    reports = run_handler(purge), run_handler(purge, None), run_handler(purge, days=1)
    assert [report.result for report in reports] == [[30], [None], [1]]


def test_decorated_handlers(app):
    async def greet(mail: Mail, word: str) -> str:
        return f"{word} {mail.to} {gearmesh.current_context().attempt}"

    passing = wraps(greet)(lambda *args, **kwargs: greet(*args, **kwargs))
    supplying = wraps(greet)(lambda mail: asyncio.run(greet(mail, "Hi")))
    assert run_handler(app.function("a")(passing), Mail("ada"), "Hi").result == "Hi ada 1"
    assert run_handler(app.function("b")(supplying), Mail("ada")).result == "Hi ada 1"
    assert asyncio.run(app.function("c")(greet)(Mail("ada"), "Hi")) == "Hi ada 1"


def test_control_errors_keep_their_meaning():
    def end_of(error, **links):
        def handler():
            raise error

        for name, value in links.items():
            setattr(error, name, value)
        report = run_handler(gearmesh.App().function("f")(handler))
        return report.outcome, report.retryable

    spec = importlib.util.spec_from_file_location("vendor.gearmesh._errors", gearmesh._errors.__file__)
    spec.loader.exec_module(second := importlib.util.module_from_spec(spec))
    assert end_of(OSError(), __cause__=second.PermanentError()) == ("failed", False)
    assert end_of(OSError(), __context__=gearmesh.Snooze(1)) == ("failed", True)
    assert end_of(ExceptionGroup("", [ExceptionGroup("", [second.Snooze(-1)])]))[0] == "snoozed"
    assert end_of(ExceptionGroup("", [gearmesh.Snooze(1), gearmesh.PermanentError()])) == ("failed", False)
    assert end_of(circle := OSError(), __cause__=circle) == ("failed", True)
    assert end_of(gearmesh.Snooze(1), delay="soon") == ("failed", True)
    assert pickle.loads(pickle.dumps(gearmesh.RetryLater(7, "busy"))).delay.seconds == 7


def test_an_unreachable_cluster(app):
    with pytest.raises(gearmesh.TimedOut, match=r"no node answered within 0\.3 s: .*127\.0\.0\.1"):
        app.declare("f").submit()


def test_a_token_file_of_windows(tmp_path):
    for encoding in ("utf-8-sig", "utf-16"):
        (tmp_path / "token").write_bytes("# the shop\r\n secret \r\n".encode(encoding))
        settings = resolve(None, None, None, None, 1, {"GEARMESH_TOKEN_FILE": str(tmp_path / "token")})
        assert settings.credentials().token == "secret"


def test_explicit_endpoints_take_only_the_namespace_from_the_environment():
    variables = {"GEARMESH_TOKEN": "t", "GEARMESH_NAMESPACE": "staging"}
    settings = resolve("n1:7730", None, None, None, 1, variables)
    assert (settings.token, settings.namespace) == (None, "staging")
    assert resolve("n1:7730", "own", None, None, 1, variables).namespace == "own"


def test_each_call_names_an_unknown_option(app):
    declared, one, several = (
        app.declare("d"),
        app.function("o")(lambda x: x),
        app.function("s")(lambda x, y: x),
    )
    calls = [gearmesh.App, gearmesh.TLS, app.group, partial(app.function, "f"), partial(app.set_limit, "l")]
    calls += [partial(gearmesh.Worker, app), partial(app.apply_schedules, "s", {}), app.job("j").result]
    calls += [lambda **given: next(app.jobs(**given)), app.job("j").cancel, app.group("g").cancel, one.using]
    for function, input in (declared, [1]), (one, [1]), (several, [1, 2]):
        calls += [partial(call, *input) for call in (function.submit, function.run, function.schedule)]
        calls += [partial(function.submit_in_transaction, None, *input), partial(function.submit_many, [])]
    for call in (*calls, partial(run_handler, one, 1), partial(run_steps, one, 1)):
        with pytest.raises(TypeError, match="delai"):
            call(delai=5)


@pytest.mark.parametrize("empty", [None, "", [], {}, {"tenant": ""}, {"tenant": None}])
def test_an_empty_condition_lists_nothing(app, empty):
    for name in Filter.__annotations__:
        with pytest.raises((TypeError, ValueError), match=name):
            next(app.jobs(**{name: empty}))


@pytest.mark.parametrize("is_async", [False, True])
def test_middleware_cannot_turn_an_error_or_a_wait_into_a_success(app, is_async):
    @app.around_handler
    def swallow(ctx):
        with suppress(BaseException):
            yield

    def throw(error):
        raise error

    async def athrow(error):
        raise error

    for error, outcome in (
        (OSError(), "failed"),
        (gearmesh.Snooze(1), "snoozed"),
        (gearmesh.Release(), "released"),
    ):
        report = run_handler(app.function(outcome)(partial(athrow if is_async else throw, error)))
        assert (report.outcome, report.error) == (outcome, error)

    @app.function("order")
    def order(step: gearmesh.Steps):
        return step.wait("approval", 600).value

    assert run_steps(order, signals={"approval": "yes"}, signal_delays={"approval": 60}).result == "yes"


def test_only_loopback_addresses_are_local():
    assert all(map(is_loopback, ["localhost:1", "[::1]:1", "127.1.2.3:1", "dns:///localhost:1"]))
    assert not any(map(is_loopback, ["127.0.0.1.example.com:1", "0.0.0.0:1", "ipv4:127.0.0.1:1,10.0.0.1:1"]))


@pytest.mark.parametrize("seed", range(5))
def test_random_texts(seed):
    """Endpoints are accepted or named, cuts keep valid text, and logs keep the offsets of their bytes."""
    rng = random.Random(seed)
    log, written = JobLog(), b""
    for _ in range(200):
        endpoint = "".join(rng.choices(["n1", ":", "7730", "0", "[", "]", "/", " ", ",", "é", "dns"], k=4))
        try:
            assert all(":" in one for one in resolve(endpoint, None, None, None, 1).endpoints)
        except ValueError as error:
            assert str(error).startswith("endpoints: ")
        text = "".join(rng.choices("aé€😀", k=50)) * rng.choice([1, 1, 10, 700])
        short = cut(text, limit := rng.randrange(20, 300))
        assert len(short.encode()) <= limit and short[0] == text[0] and short[-1] == text[-1]
        log.add(text.encode())
        written += text.encode()
        if rng.random() < 0.3:
            sent, request = log.sent, log.take(1)
            assert request.text.encode() == written[request.offset :]
            assert request.offset == sent or len(request.text.encode()) > (64 << 10) - 4


def test_ids():
    ids = ulids(1469918176.3855, 1000)
    assert len(set(ids)) == 1000
    assert all(re.fullmatch("01ARYZ6S41[0-9A-HJKMNP-TV-Z]{16}", one) for one in ids)


def test_run_handler_reports_the_attempt(app):
    size = app.declare("size", None, int)

    @app.function("load", key=lambda mail: mail.to)
    def load(mail: Mail, ctx: Context) -> Mail:
        ctx.progress(ctx.checkpoint, sum(one.result for one in ctx.inputs(size)))
        ctx.log("key", ctx.key)
        ctx.save_checkpoint(ctx.checkpoint + 1)
        ctx.check()
        if ctx.attempt == 2:
            raise gearmesh.Snooze(5)
        return mail

    report = run_handler(load, Mail("ada"), checkpoint=1, inputs=[(size, 4), (size, 5)])
    assert (report.result, report.progress, report.log) == (Mail("ada"), [Progress(1, 9)], ["key ada"])
    assert run_handler(load, Mail("ada"), checkpoint=1, attempt=2).outcome == "snoozed"
    report = run_handler(load, Mail("ada"), checkpoint=1, interrupt="cancelled")
    assert (report.outcome, report.retryable, report.checkpoint) == ("failed", False, 2)
    with pytest.raises(gearmesh.Interrupted):
        _ = report.result


def test_run_handler_with_asyncio(app):
    @app.function("nap")
    async def nap(seconds: float) -> str:
        try:
            await asyncio.sleep(seconds)
        except asyncio.CancelledError:
            return "woken"
        return "rested"

    assert run_handler(nap, 0).result == "rested"
    assert asyncio.run(arun_handler(nap, 1000, interrupt="timeout")).result == "woken"


def test_record(app):
    send = app.declare("send", Mail)
    with record(app) as recording:
        with app.group() as group:
            send.using(group=group, delay=5).submit(Mail("ada"))
        asyncio.run(send.using(after=group).asubmit(Mail("bob")))
        with pytest.raises(RuntimeError, match="local_node"):
            send.run(Mail("eve"))
    assert recording.inputs(send) == [Mail("ada"), Mail("bob")]
    assert [(job.delay, job.group_id, job.after) for job in recording.jobs] == [
        (5, group.id, ()),
        (0, "", (group.id,)),
    ]


def test_a_call_that_is_reset_for_excessive_load_is_in_doubt():
    def frame(kind, payload=b"", stream=0):
        return len(payload).to_bytes(3, "big") + bytes([kind, 0]) + stream.to_bytes(4, "big") + payload

    def reset(server):
        settings, rst_stream, enhance_your_calm = 4, 3, (11).to_bytes(4, "big")
        with server.accept()[0] as connection, suppress(ConnectionResetError):
            connection.sendall(frame(settings))
            received = b""
            while b"request" not in received:
                received += connection.recv(4096)
            connection.sendall(frame(rst_stream, enhance_your_calm, stream=1))
            while connection.recv(4096):
                pass

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=reset, args=(server,), daemon=True).start()
        endpoint = f"127.0.0.1:{server.getsockname()[1]}"
        with grpc.insecure_channel(endpoint) as channel, pytest.raises(grpc.RpcError) as failed:
            channel.unary_unary("/any/Call")(b"request", timeout=60)
    assert failed.value.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
    error = error_of_call(failed.value, endpoint)
    assert (error.reason, error.in_doubt) == ("CONNECTION_LOST", True)


def test_a_close_between_two_tries_keeps_the_doubt():
    transport = gearmesh.App(timeout=3600)._transport()
    tries = Tries(transport, changes=True)
    tries.failed(connection_lost("lost"))
    transport.close()
    with pytest.raises(gearmesh.GearmeshError, match="closed") as raised:
        tries.link("calls")
    assert raised.value.in_doubt


def test_a_worker_offers_only_the_options_that_a_definition_sets(app):
    app.function("plain", priority="low")(lambda: None)
    app.function("once", at_most_once=True, retention=0, backoff=Backoff(jitter=0))(lambda: None)
    plain, once = gearmesh.Worker(app)._functions
    assert not plain.HasField("policy") and once.at_most_once
    assert once.policy == WorkerPolicy(retry={"jitter": 0}, result_retention={})


def test_on_failure_is_another_function_or_its_name(app):
    page = app.declare("page", gearmesh.FailedJob)
    app.function("a", on_failure=page)(lambda: None)
    app.declare("b", on_failure="page").using(priority="low").handle(lambda: None)
    assert [one.policy.on_failure for one in gearmesh.Worker(app)._functions] == ["page", "page"]
    for itself in (page, "page"):
        with pytest.raises(ValueError, match="on_failure: expected another function than page"):
            app.declare("page", on_failure=itself)
    for invalid in ("", print):
        with pytest.raises(TypeError, match=r"on_failure: expected .* a name that is not empty"):
            app.function("c", on_failure=invalid)
    with pytest.raises(TypeError, match="on_failure: unknown option"):
        page.using(on_failure="a")
