"""Converts the errors of gRPC, and decides which of them are temporary."""

import contextlib
import re
from typing import cast

import grpc
from google.protobuf.message import DecodeError
from google.rpc import error_details_pb2, status_pb2

from gearmesh._errors import GearmeshError, TimedOut
from gearmesh._values import to_seconds

_TEMPORARY = frozenset(
    {"NO_LEADER", "SHUTTING_DOWN", "OUTCOME_UNKNOWN", "CONNECTION_FAILED", "CONNECTION_LOST", "TIMED_OUT"}
)
_LOST = frozenset(grpc.StatusCode[name] for name in ("UNAVAILABLE", "INTERNAL", "CANCELLED", "UNKNOWN"))
#: Messages of the gRPC library for a call that was never sent.
_NOT_SENT = re.compile(r"failed to connect to all addresses|errors resolving|DNS resolution failed")
#: Message of a node's gRPC library for a method that its release lacks. No handler has run.
_NO_METHOD = "The server does not implement the method"
_TLS_MISMATCH = re.compile(
    r"CERTIFICATE_VERIFY_FAILED|WRONG_VERSION_NUMBER|not in peer certificate|Hostname Verification"
)


def is_temporary(error: GearmeshError) -> bool:
    """True if a repetition at another node may succeed."""
    if error.reason == "LIMIT_REACHED":
        return error.metadata.get("limit") in ("blob-uploads-max", "slow-reader-ms")
    return error.reason in _TEMPORARY and not is_local_to_node(error)


def is_local_to_node(error: GearmeshError) -> bool:
    """True for a lasting error that other nodes may not have: a full disk, or a wrong certificate."""
    if error.reason == "CONNECTION_FAILED":
        return _TLS_MISMATCH.search(str(error)) is not None
    return error.reason == "LIMIT_REACHED" and error.metadata.get("limit") == "disk-reserve-bytes"


def error_of_call(failed: grpc.RpcError, endpoint: str) -> GearmeshError:
    """A status without the node's ErrorInfo is in doubt: a proxy can send it after the change."""
    call = cast(grpc.Call, failed)
    code, details = call.code(), call.details() or ""
    if code == grpc.StatusCode.DEADLINE_EXCEEDED:
        return TimedOut(f"{endpoint} did not answer in time", "TIMED_OUT", in_doubt=True)
    if code == grpc.StatusCode.UNIMPLEMENTED:
        message = f"{endpoint} does not have this call: upgrade all nodes, and check any proxy ({details})"
        return GearmeshError(message, "WRONG_STATE", in_doubt=not details.startswith(_NO_METHOD))
    for key, value in cast("tuple[tuple[str, bytes], ...]", call.trailing_metadata() or ()):
        if key == "grpc-status-details-bin":
            with contextlib.suppress(DecodeError):
                error = error_of_status(status_pb2.Status.FromString(value))
                if error.reason != "OTHER":
                    return error
    # A reset with ENHANCE_YOUR_CALM has the code RESOURCE_EXHAUSTED, and may follow the change.
    if code not in _LOST and "RST_STREAM" not in details:
        is_access = code.name in ("UNAUTHENTICATED", "PERMISSION_DENIED")
        return GearmeshError(f"{code.name}: {details}", code.name if is_access else "OTHER", in_doubt=True)
    if _NOT_SENT.search(details):
        cause = details.rpartition("last error: ")[2]
        return GearmeshError(f"cannot connect to {endpoint}: {cause}", "CONNECTION_FAILED")
    return connection_lost(f"the connection to {endpoint} was lost: {details}")


def connection_lost(message: str) -> GearmeshError:
    return GearmeshError(message, "CONNECTION_LOST", in_doubt=True)


def error_of_status(status: status_pb2.Status) -> GearmeshError:
    error = GearmeshError(status.message, in_doubt=True)
    info, retry = error_details_pb2.ErrorInfo(), error_details_pb2.RetryInfo()
    for detail in status.details:
        if detail.Unpack(info) and info.domain == "gearmesh":
            error.reason = info.reason
            error.metadata = dict(info.metadata)
            error.in_doubt = info.metadata.get("outcome") == "UNKNOWN"
        elif detail.Unpack(retry):
            error.retry_after = to_seconds(retry.retry_delay)
    if status.code == grpc.StatusCode.UNAVAILABLE.value[0] and error.reason not in _TEMPORARY:
        # A reason of a later release, or a proxy.
        error.reason = "CONNECTION_LOST"
    return error
