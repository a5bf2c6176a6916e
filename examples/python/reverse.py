"""A worker and a client in Python. They need no SDK, only gRPC and the proto files.

    python3 -m pip install grpcio grpcio-tools
    python3 examples/python/reverse.py

GEARMESH_ENDPOINT lists the nodes, e.g. 10.0.0.1:7730,10.0.0.2:7730,10.0.0.3:7730. The worker continues if a node fails, and
extends the lease of a long job. To write your own worker, copy `connect`, `until_answered`, `Lease`, `work` and `finish`, and
replace the handler `reverse`.

The worker uses unary calls (LeaseJobs, ExtendLeases, CompleteJob, FailJob). For many jobs per second, use the stream
WorkerService.Work, described in docs/reference/sdk-rules.md.
"""

import os
import socket
import sys
import threading
import time
import uuid
from pathlib import Path

import grpc

PROTO = Path(__file__).resolve().parents[2] / "proto"
sys.path.insert(0, str(PROTO))
# Loads the proto files directly. For your own program, generate modules with python3 -m grpc_tools.protoc.
job_pb, job_grpc = grpc.protos_and_services("gearmesh/v1/job.proto")
worker_pb, worker_grpc = grpc.protos_and_services("gearmesh/v1/worker.proto")

ENDPOINTS = os.environ.get("GEARMESH_ENDPOINT", "127.0.0.1:7730").split(",")
LEASE_SECONDS = 30
WAIT_SECONDS = 5
CALL_SECONDS = 10

# Errors of a node that is unavailable or too slow. A retry may reach another node.
TEMPORARY = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


def connect():
    """Opens one channel to all nodes. The service config distributes the calls and retries those that are safe to retry."""
    addresses = []
    for endpoint in ENDPOINTS:
        host, port = endpoint.rsplit(":", 1)
        addresses.append(f"{socket.gethostbyname(host)}:{port}")
    options = [
        ("grpc.service_config", (PROTO / "service_config.json").read_text()),
        ("grpc.enable_http_proxy", 0),
        ("grpc.max_reconnect_backoff_ms", 2000),
    ]
    return grpc.insecure_channel("ipv4:" + ",".join(addresses), options)


def until_answered(call, request, seconds, give_up):
    """Retries a call, which must be safe to retry, until a node answers. Returns None once `give_up` is set."""
    delay = 0.1
    while not give_up.is_set():
        try:
            return call(request, timeout=seconds)
        except grpc.RpcError as error:
            if error.code() not in TEMPORARY:
                raise
        give_up.wait(delay)
        delay = min(2 * delay, 2)
    return None


class Lease:
    """Extends the lease of a job until the end of the `with` block. `lost` is set when another worker may run the job."""

    def __init__(self, stub, token):
        self.lost = threading.Event()
        self._stub = stub
        self._token = token
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._extend, daemon=True)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._ended.set()
        self._thread.join()

    def _extend(self):
        ends = time.monotonic() + LEASE_SECONDS
        while not self._ended.wait(LEASE_SECONDS / 3):
            request = worker_pb.ExtendLeasesRequest(lease_tokens=[self._token])
            request.lease_duration.seconds = LEASE_SECONDS
            began = time.monotonic()
            try:
                extension = self._stub.ExtendLeases(request, timeout=LEASE_SECONDS / 3).extensions[0]
            except grpc.RpcError:
                if time.monotonic() < ends:
                    continue  # the lease is still valid: try again
                self.lost.set()
                return
            if extension.HasField("error"):
                self.lost.set()
                return
            ends = began + LEASE_SECONDS


def work(channel, function, handle, stop):
    """Runs one job at a time until `stop` is set. `handle(job, lease)` returns the result as bytes, or raises an error."""
    stub = worker_grpc.WorkerServiceStub(channel)
    while not stop.is_set():
        request = worker_pb.LeaseJobsRequest(
            worker_name=f"python-{os.getpid()}",
            functions=[function],
            max_jobs=1,
            request_id=str(uuid.uuid4()),  # a retry with the same id returns the same lease
        )
        request.wait.seconds = WAIT_SECONDS
        request.lease_duration.seconds = LEASE_SECONDS
        answer = until_answered(stub.LeaseJobs, request, WAIT_SECONDS + CALL_SECONDS, stop)
        for job in answer.assignments if answer else []:
            with Lease(stub, job.lease_token) as lease:
                finish(stub, job, lease, handle)


def finish(stub, job, lease, handle):
    """Calls the handler and reports its result or error."""
    # Every call about the job needs the token of its lease.
    about = {"job_id": job.job_id, "lease_token": job.lease_token}
    try:
        result = handle(job, lease)
        call, outcome = stub.CompleteJob, worker_pb.CompleteJobRequest(result=result, **about)
    except Exception as error:
        # Without `retryable` the job fails for good. A retry cannot correct invalid input.
        retryable = not isinstance(error, ValueError)
        call, outcome = stub.FailJob, worker_pb.FailJobRequest(retryable=retryable, **about)
        outcome.error.code = type(error).__name__
        outcome.error.message = str(error)[:1000]
    try:
        until_answered(call, outcome, CALL_SECONDS, lease.lost)
    except grpc.RpcError as error:
        # E.g. LEASE_LOST: the job was cancelled, or another worker runs it. This result is ignored.
        print(f"{job.job_id}: {error.code().name} {error.details()}", file=sys.stderr)


def reverse(job, lease):
    """Reverses a text. A handler that runs for a long time should check `lease.lost` regularly, and stop when it is set."""
    return job.payload.decode("utf-8")[::-1].encode("utf-8")


def main():
    stop = threading.Event()
    with connect() as channel:
        worker = threading.Thread(target=work, args=(channel, "reverse.py", reverse, stop))
        worker.start()
        try:
            jobs = job_grpc.JobServiceStub(channel)
            request = job_pb.RunJobRequest()
            request.job.function = "reverse.py"
            request.job.payload = b"Hello World!"
            for event in jobs.RunJob(request, timeout=60):
                print(job_pb.JobEventKind.Name(event.kind))
                if event.kind == job_pb.JOB_EVENT_KIND_ENDED:
                    print(event.result.decode("utf-8") or event.error.message)
            try:
                jobs.GetJob(job_pb.GetJobRequest(job_id="01JZ0000000000000000000000"), timeout=10)
            except grpc.RpcError as error:
                print(error.code().name, error.details())
        finally:
            stop.set()
            worker.join()


if __name__ == "__main__":
    main()
