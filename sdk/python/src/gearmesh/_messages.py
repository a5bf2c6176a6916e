"""Signals and messages for durable handlers."""

import uuid
from typing import Any

from gearmesh._client import Client
from gearmesh._codec import untyped
from gearmesh._values import text
from gearmesh.v1 import job_pb2


def _signal(client: Client, name: str, value: Any, **target: str) -> job_pb2.SignalJobRequest:
    data = untyped().json(value, f"the signal {name}")
    namespace = client._transport().settings.namespace
    return job_pb2.SignalJobRequest(namespace=namespace, name=text("name", name), value=data, **target)


def send_signal(client: Client, name: str, value: Any, **target: str) -> str:
    request = _signal(client, name, value, **target)
    return client._transport().call("JobService/SignalJob", request, job_pb2.SignalJobResponse).step


def send_message(client: Client, name: str, value: Any, id: str | None, **target: str) -> str:
    request = job_pb2.SendMessageRequest(message=_signal(client, name, value, **target), id=_message_id(id))
    return client._transport().call("JobService/SendMessage", request, job_pb2.SignalJobResponse).step


def _message_id(id: str | None) -> str:
    return uuid.uuid4().hex if id in (None, "") else text("id", id)


def start_request(client: Client, name: str, value: Any, id: str | None) -> job_pb2.SendOrStartRequest:
    """Returns the request without its job."""
    sent = _signal(client, name, value)
    return job_pb2.SendOrStartRequest(
        namespace=sent.namespace, name=sent.name, value=sent.value, id=_message_id(id)
    )
