"""A client and a worker with gRPC stubs. Both continue when a node is lost. docs/using/grpc.md shows how to run them.

To write your own worker, copy this file and replace the handler `reverse`.
"""

import hashlib
import math
import os
import random
import signal
import socket
import sys
import threading
import time
import traceback
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

import grpc

PROTO = Path(__file__).resolve().parents[2] / "proto"
sys.path.insert(0, str(PROTO))
# Loads the proto files directly. For your own program, generate modules with python3 -m grpc_tools.protoc.
job_pb, job_grpc = grpc.protos_and_services("gearmesh/v1/job.proto")
payloads_pb, payloads_grpc = grpc.protos_and_services("gearmesh/v1/payloads.proto")
worker_pb, worker_grpc = grpc.protos_and_services("gearmesh/v1/worker.proto")

ENDPOINTS = os.environ.get("GEARMESH_ENDPOINT", "127.0.0.1:7730").split(",")
TEMPORARY = {"UNAVAILABLE", "ABORTED", "DEADLINE_EXCEEDED", "UNKNOWN", "INTERNAL", "CANCELLED"}
CALL_SECONDS = 10
# Longest pause before a repetition. It is shorter for the calls that extend or end a lease.
PAUSE_SECONDS = 5
LEASE_PAUSE_SECONDS = 1
# The default duration of a lease, for an answer without a remaining time.
LEASE_SECONDS = 60
EXTEND_SECONDS = 5
# Time for which a job may continue after SIGTERM.
FINISH_SECONDS = 10
# A larger payload or result is uploaded in chunks of this size.
CHUNK_BYTES = 128 * 1024
# Declares that this program downloads a large payload or result.
DOWNLOADS = [("gearmesh-blobs", "download")]

# Gets the assignment, and an event that is set when the handler should stop. Returns the result.
Handler = Callable[[Any, threading.Event], bytes]


def connect() -> grpc.Channel:
    """Opens one channel to all nodes. With the service config, it distributes the calls over those that can serve."""
    options = [
        ("grpc.service_config", (PROTO / "service_config.json").read_text()),
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.keepalive_timeout_ms", 5_000),
        ("grpc.http2.ping_timeout_ms", 5_000),
        ("grpc.http2.max_pings_without_data", 0),
        ("grpc.max_reconnect_backoff_ms", 2_000),
        ("grpc.enable_http_proxy", 0),
        # A stream that the library repeats can hang for ever, so only `call` repeats calls.
        ("grpc.enable_retries", 0),
    ]
    target = f"dns:///{ENDPOINTS[0]}"
    if len(ENDPOINTS) > 1:
        nodes = [endpoint.rsplit(":", 1) for endpoint in ENDPOINTS]
        target = "ipv4:" + ",".join(f"{socket.gethostbyname(host)}:{port}" for host, port in nodes)
        # A channel expects the same name in the certificates of all its nodes.
        options.append(("grpc.default_authority", os.environ.get("GEARMESH_TLS_SERVER_NAME", "localhost")))
    if "GEARMESH_TLS_CA" not in os.environ:
        return grpc.insecure_channel(target, options)
    credentials = grpc.ssl_channel_credentials(Path(os.environ["GEARMESH_TLS_CA"]).read_bytes())
    if "GEARMESH_TOKEN" in os.environ:
        token = grpc.access_token_call_credentials(os.environ["GEARMESH_TOKEN"])
        credentials = grpc.composite_channel_credentials(credentials, token)
    return grpc.secure_channel(target, credentials, options)


def is_temporary(error: grpc.RpcError) -> bool:
    """RESOURCE_EXHAUSTED is final only if it has details without a RetryInfo: the request is too large."""
    if error.code().name != "RESOURCE_EXHAUSTED":
        return error.code().name in TEMPORARY
    details = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin")
    return details is None or b"google.rpc.RetryInfo" in details


def call(send: Callable[[], Any], longest_pause: float = PAUSE_SECONDS, until: float = math.inf) -> Any:
    """Repeats a call until a node answers, or the monotonic time `until`. All calls of this program are safe to repeat."""
    pause = 0.5
    while True:
        try:
            return send()
        except grpc.RpcError as error:
            if not is_temporary(error) or time.monotonic() > until:
                raise
            print(f"trying again: {error.details()}", file=sys.stderr)
        time.sleep(random.uniform(pause / 5, pause))
        # A growing pause lets an overloaded cluster recover.
        pause = min(2 * pause, longest_pause)


def ulid() -> str:
    """With its own id, a repeated submission creates no second job."""
    number = time.time_ns() // 1_000_000 << 80 | int.from_bytes(os.urandom(10), "big")
    return "".join("0123456789ABCDEFGHJKMNPQRSTVWXYZ"[number >> shift & 31] for shift in range(125, -1, -5))


def content(channel: grpc.Channel, field: str, data: bytes) -> dict[str, Any]:
    """Returns the field for a payload or result. More than one chunk is uploaded first."""
    if len(data) <= CHUNK_BYTES:
        return {field: data}
    upload = payloads_grpc.PayloadServiceStub(channel).UploadPayload
    starts = range(0, len(data), CHUNK_BYTES)
    chunks = [payloads_pb.UploadPayloadRequest(data=data[at : at + CHUNK_BYTES]) for at in starts]
    return {f"{field}_blob": call(lambda: upload(iter(chunks))).blob}


def download(channel: grpc.Channel, blob: Any, **fields: Any) -> bytes:
    read = payloads_grpc.PayloadServiceStub(channel).DownloadPayload
    request = payloads_pb.DownloadPayloadRequest(**fields)
    data = call(lambda: b"".join(chunk.data for chunk in read(request)))
    if hashlib.sha256(data).digest() != blob.sha256:
        raise OSError("the download is damaged")
    return data


def submit(channel: grpc.Channel, function: str, payload: bytes) -> bytes:
    jobs = job_grpc.JobServiceStub(channel)
    spec = job_pb.JobSpec(id=ulid(), function=function, **content(channel, "payload", payload))
    call(lambda: jobs.SubmitJob(job_pb.SubmitJobRequest(job=spec), timeout=CALL_SECONDS))
    ended = call(lambda: list(jobs.WatchJob(job_pb.WatchJobRequest(job_id=spec.id), metadata=DOWNLOADS))[-1])
    if ended.HasField("error"):
        raise RuntimeError(f"job {spec.id}: {ended.error.code} {ended.error.message}")
    if ended.HasField("result_blob"):
        return download(channel, ended.result_blob, job_id=spec.id, part="PAYLOAD_PART_RESULT")
    return ended.result


def reverse(job: Any, stop: threading.Event) -> bytes:
    """A handler that runs for a long time should check `stop` regularly: Python cannot end a thread."""
    return job.payload.decode()[::-1].encode()


def work(channel: grpc.Channel, function: str, handle: Handler, stopping: threading.Event) -> None:
    """Runs one job at a time until `stopping` is set."""
    workers = worker_grpc.WorkerServiceStub(channel)
    poll = worker_pb.LeaseJobsRequest(
        worker_name="python", functions=[function], wait={"seconds": 3}, request_id=str(uuid.uuid4())
    )
    while not stopping.is_set():
        jobs = call(lambda: workers.LeaseJobs(poll, timeout=CALL_SECONDS, metadata=DOWNLOADS)).assignments
        while jobs:
            # The request_id changes only after a job was received. Until then, each call returns the same lease.
            poll.request_id = str(uuid.uuid4())
            jobs = supervise(channel, jobs[0], handle, stopping, poll)


def supervise(channel: grpc.Channel, job: Any, handle: Handler, stopping: threading.Event, poll: Any) -> Any:
    """Runs the job in a thread, and sends its outcome. Returns the next jobs, if the cluster has answered with some.

    A job that is stopped early is returned, which uses no attempt.
    """
    workers = worker_grpc.WorkerServiceStub(channel)
    lease = {"job_id": job.job_id, "lease_token": job.lease_token}
    stop = threading.Event()
    outcome: dict[str, Any] = {}

    def run() -> None:
        try:
            if job.HasField("payload_blob"):
                job.payload = download(channel, job.payload_blob, part="PAYLOAD_PART_PAYLOAD", **lease)
            outcome.update(content(channel, "result", handle(job, stop)))
        except BaseException as error:  # Exception lacks SystemExit.
            outcome["error"] = describe(error)

    def report(method: Callable[..., Any], request: Any) -> Any:
        return call(lambda: method(request, timeout=CALL_SECONDS, metadata=DOWNLOADS), LEASE_PAUSE_SECONDS)

    thread = threading.Thread(target=run, daemon=True)
    try:
        if stopping.is_set() or not run_with_lease(workers, job, thread, stopping):
            stop.set()
            if thread.is_alive():
                thread.join(5)
            reason = "the worker has stopped it" if thread.ident else "NOT_STARTED"
            report(workers.ReleaseJob, worker_pb.ReleaseJobRequest(reason=reason, **lease))
            return []
        if "error" not in outcome:
            try:
                request = worker_pb.CompleteJobRequest(**outcome, **lease, next=None if stopping.is_set() else poll)
                return report(workers.CompleteJob, request).next.assignments
            except grpc.RpcError as error:
                outcome["error"] = describe(error)
        report(workers.FailJob, worker_pb.FailJobRequest(error=outcome["error"], retryable=True, **lease))
    except grpc.RpcError as error:
        print(f"the outcome of job {job.job_id} was rejected: {error.details()}", file=sys.stderr)
    return []


def run_with_lease(workers: Any, job: Any, thread: threading.Thread, stopping: threading.Event) -> bool:
    """Extends the lease while the thread runs. Returns False at a cancellation, a lost lease or FINISH_SECONDS after the stop."""
    thread.start()
    request = worker_pb.ExtendLeasesRequest(lease_tokens=[job.lease_token])
    status, asked = job.lease, time.monotonic()
    finish_by = math.inf
    while True:
        ends = asked + (
            status.remaining.ToMilliseconds() / 1000 if status.HasField("remaining") else LEASE_SECONDS
        )
        while time.monotonic() < min(asked + EXTEND_SECONDS, ends) and not status.cancel_requested:
            thread.join(0.2)
            if not thread.is_alive():
                return True
            if stopping.is_set():
                finish_by = min(finish_by, time.monotonic() + FINISH_SECONDS)
            if time.monotonic() > finish_by:
                return False
        if status.cancel_requested:
            return False
        asked = time.monotonic()
        try:
            answer = call(lambda: workers.ExtendLeases(request, timeout=CALL_SECONDS), LEASE_PAUSE_SECONDS, ends)
        except grpc.RpcError:
            return False
        if answer.extensions[0].HasField("error"):
            return False
        status = answer.extensions[0].lease


def describe(error: BaseException) -> dict[str, bytes]:
    """Strings of protobuf must be UTF-8, but an exception can quote any text."""
    stack = "".join(traceback.format_exception(error))
    texts = {"code": type(error).__name__, "message": str(error), "stack": stack}
    return {name: text[:4_000].encode(errors="replace") for name, text in texts.items()}


def main(command: str = "", *texts: str) -> None:
    channel = connect()
    if command == "submit":
        for text in texts or (line.rstrip("\n") for line in sys.stdin):
            print(submit(channel, "reverse", text.encode()).decode(), flush=True)
    elif command == "work":
        stopping = threading.Event()

        def stop(*_: object) -> None:
            stopping.set()
            signal.alarm(25)  # Ends the process if no node answers.

        signal.signal(signal.SIGTERM, stop)
        signal.signal(signal.SIGINT, stop)
        work(channel, "reverse", reverse, stopping)
    else:
        sys.exit("usage: reverse.py work | submit [TEXT...]")


if __name__ == "__main__":
    main(*sys.argv[1:])
