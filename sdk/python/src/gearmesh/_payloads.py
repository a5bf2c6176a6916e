"""Transfers of payloads and results that are too large for a message."""

import hashlib
import time
from collections.abc import Iterator
from typing import Any

import grpc

from gearmesh._errors import GearmeshError
from gearmesh._status import connection_lost
from gearmesh._transport import Transport, Tries
from gearmesh.v1.common_pb2 import Blob, JournalEntry
from gearmesh.v1.payloads_pb2 import (
    DownloadPayloadRequest,
    DownloadPayloadResponse,
    PayloadPart,
    ReadStepValuesRequest,
    ReadStepValuesResponse,
    UploadPayloadRequest,
    UploadPayloadResponse,
)

#: Size up to which a payload is sent in a message on any line, unless the cluster has a lower limit.
INLINE_BYTES = 256 << 10
_CHUNK_BYTES = 128 << 10
#: Longest expected transfer time of a larger payload in a message, which shows no progress.
_MESSAGE_SECONDS = 2.5


def upload(transport: Transport, data: bytes, tries: Tries) -> Blob:
    """After a failure, or if the node reports another SHA-256, begins again at the next node."""

    def requests() -> Iterator[bytes]:
        for at in range(0, len(data), _CHUNK_BYTES):
            size = len(data) if at == 0 else 0
            yield UploadPayloadRequest(size=size, data=data[at : at + _CHUNK_BYTES]).SerializeToString()

    digest = hashlib.sha256(data).digest()
    while True:
        start = time.perf_counter()
        try:
            with transport.calling(tries.link(tries.transfer_group), len(data)) as channel:
                invoke: Any = channel.stream_unary("/gearmesh.v1.PayloadService/UploadPayload")
                call = invoke.future(
                    requests(), timeout=tries.transfer_seconds(len(data)), metadata=tries.metadata
                )
                tries.stop.attach(call)
                try:
                    response = UploadPayloadResponse.FromString(call.result())
                finally:
                    call.cancel()
            if response.blob.sha256 != digest:
                raise connection_lost("the node has received other bytes than were uploaded")
            speed = len(data) / (time.perf_counter() - start)
            room = speed * min(_MESSAGE_SECONDS, transport.settings.timeout / 4)
            transport.medium_bytes = min(response.payload_bytes_max, int(room))
            return response.blob
        except grpc.FutureCancelledError:
            error = connection_lost("the upload was cancelled")
        except GearmeshError as failed:
            error = failed
        tries.failed(error)


def download(
    transport: Transport,
    job_id: str,
    part: PayloadPart,
    blob: Blob,
    *,
    lease_token: int = 0,
    tries: Tries | None = None,
) -> bytes:
    """After a failure, continues at the next node with the first missing byte."""
    tries = tries or Tries(transport, changes=False)
    namespace = transport.settings.namespace
    request = DownloadPayloadRequest(namespace=namespace, job_id=job_id, part=part, lease_token=lease_token)
    chunks: list[bytes] = []
    while request.offset < blob.size:
        try:
            for response in transport.stream(
                "PayloadService/DownloadPayload",
                request,
                DownloadPayloadResponse,
                tries,
                tries.transfer_seconds(blob.size),
                tries.transfer_group,
            ):
                if chunk := response.data:
                    chunks.append(chunk)
                    request.offset += len(chunk)
                    tries.restart()
            if request.offset < blob.size:
                raise connection_lost("the download ended early")
        except GearmeshError as error:
            tries.failed(error)
    data = b"".join(chunks)
    if hashlib.sha256(data).digest() != blob.sha256:
        raise GearmeshError(f"the bytes of job {job_id} do not match their SHA-256", "DATA_LOSS")
    return data


def load_values(
    transport: Transport, job_id: str, entries: list[JournalEntry], tries: Tries | None = None
) -> None:
    """Sets `value` of the steps that have only its id."""
    missing = [entry for entry in entries if entry.value_id]
    while missing:
        ids = [entry.value_id for entry in missing]
        request = ReadStepValuesRequest(namespace=transport.settings.namespace, job_id=job_id, value_ids=ids)
        for value in transport.call(
            "PayloadService/ReadStepValues", request, ReadStepValuesResponse, tries
        ).values:
            missing.pop(0).value = value
