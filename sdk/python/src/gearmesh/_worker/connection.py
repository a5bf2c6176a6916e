"""The `Work` stream of a worker, and its continuation at another node.

Three threads use a stream: `run` reads it, a thread of gRPC pulls frames from `_frames`, and `_monitor`
checks the time limits. None of them runs handlers.
"""

import logging
import math
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future
from dataclasses import replace
from typing import Any

from gearmesh._errors import GearmeshError
from gearmesh._monitor import chance
from gearmesh._status import connection_lost, is_temporary
from gearmesh._threads import Stop, spawn
from gearmesh._transport import Transport, backoff, metadata_of
from gearmesh._values import to_seconds
from gearmesh._worker.send_queue import Lease
from gearmesh._worker.session import Session
from gearmesh.v1.worker_pb2 import ServeFrame, WorkFrame

log = logging.getLogger("gearmesh.worker")

_TICK_SECONDS = 0.1
_WELCOME_SECONDS = 5.0
#: The time limits double after each stream that ends in silence, up to this factor. The cluster may be slow,
#: or a frame may need that long: gRPC shows only whole messages.
_PATIENCE_MAX = 8
#: A stream that ends earlier counts as a failure, so that an unstable node is not flooded.
_STABLE_SECONDS = 1.0
#: Longest pause after every node has refused the worker, and shortest time between two warnings.
_PAUSE_SECONDS = 5.0
#: Time without jobs after which a worker is idle. Before, its next job is likely to wait at its node.
_IDLE_SECONDS = 5.0
_ACCESS = ("UNAUTHENTICATED", "PERMISSION_DENIED")


class _Stream:
    def __init__(self, index: int, transport: Transport, patience: int) -> None:
        self.index = index
        self.link = transport.link(index, "work")
        self.endpoint = transport.settings.endpoints[index]
        self.credentials = transport.credentials
        self.stop = Stop()
        self.opened_at = self.received_at = time.monotonic()
        self.is_welcomed = False
        self.silence_max = _WELCOME_SECONDS
        self.patience = patience
        self.has_timed_out = False
        #: Why the worker ends the stream, and the time until which it may still send.
        self.leaving: GearmeshError | None = None
        self.leave_by = 0.0
        #: Index of the endpoint for the next stream.
        self.successor = transport.after(index)
        self.is_redirected = self.is_draining = False


class Connection:
    def __init__(self, transport: Transport, session: Session, heartbeat_seconds: float) -> None:
        #: Gets the error of a permanent refusal if no session has been open.
        self.opened: Future[None] = Future()
        self.closed = threading.Event()
        self._transport = transport
        self._session = session
        self._heartbeat_seconds = heartbeat_seconds
        self._stream: _Stream | None = None
        self._is_last_stream = False
        #: Time at which the cluster may give the jobs of the disconnected worker to others.
        self._grace_ends_at: float | None = None
        #: Time of the latest assignment or answer to an outcome.
        self._worked_at = -math.inf

    @property
    def is_attached(self) -> bool:
        return self._stream is not None and self._stream.is_welcomed

    def say_goodbye(self) -> None:
        """Needs the lock of the session. The node then ends the stream."""
        self._is_last_stream = self._session.send_queue.says_goodbye = True
        self._session.sendable.notify()

    def close(self) -> None:
        with self._session.lock:
            self.closed.set()
            stream = self._stream
        if stream is not None:
            stream.stop.set()

    def run(self) -> None:
        spawn("monitor", self._monitor)
        try:
            self._reconnect()
        except Exception as error:
            if not self.opened.done():
                self.opened.set_exception(error)
            elif not self.closed.is_set():
                raise

    def _reconnect(self) -> None:
        transport, session = self._transport, self._session
        count = len(transport.settings.endpoints)
        index, failures, refusals, patience = transport.current, 0, 0, 1
        warn_at = time.monotonic() + 1
        while not self.closed.is_set() and not self._is_last_stream:
            stream = _Stream(index, transport, patience)
            error = self._attach(stream)
            if self.closed.is_set() or self._is_last_stream:
                return
            now = time.monotonic()
            failures = 0 if stream.is_welcomed and now - stream.opened_at >= _STABLE_SECONDS else failures + 1
            index = transport.current = stream.successor
            if stream.has_timed_out:
                patience = min(_PATIENCE_MAX, 2 * patience)
            elif stream.is_welcomed:
                patience = 1
            if stream.is_welcomed:
                refusals = 0
                log.info("disconnected from %s: %s", stream.endpoint, error)
            with session.lock:
                if session.withdraw_added(error):
                    continue
            has_next_credentials = self._renew(stream)
            is_withdrawn = error.reason in _ACCESS and stream.is_welcomed and not has_next_credentials
            pause = backoff(failures, count)
            if is_withdrawn or (error.reason == "SESSION_UNKNOWN" and session.welcome is not None):
                with session.lock:
                    session.forget("the cluster has closed the session")
            if error.reason == "SESSION_UNKNOWN" or (error.reason in _ACCESS and has_next_credentials):
                pass
            elif not is_temporary(error) and error.reason != "CANCELLED":
                # Other nodes may have other settings, so only a whole round of refusals counts.
                refusals += 1
                if refusals % count == 0:
                    if not self.opened.done():
                        raise error
                    log.error("the cluster refuses this worker: %s", error)
                    pause = _PAUSE_SECONDS * chance.uniform(0.5, 1)
            elif not stream.is_welcomed and failures >= count and now >= warn_at:
                warn_at = now + _PAUSE_SECONDS
                log.warning("no node accepts this worker yet: %s", error)
            self.closed.wait(pause)

    def _renew(self, stream: _Stream, level: int = logging.WARNING) -> bool:
        """Returns true if there are newer credentials than those of the stream."""
        try:
            self._transport.renew()
        except GearmeshError as error:
            log.log(level, "%s", error)
        return self._transport.credentials != stream.credentials

    def _attach(self, stream: _Stream) -> GearmeshError:
        """Reads one stream to its end, and returns the reason for the end."""
        session, link = self._session, stream.link
        with session.lock:
            if self.closed.is_set():
                return connection_lost("the worker stops")
            hello = session.hello()
            self._stream = stream
        error = connection_lost("the node ended the stream")
        try:
            with self._transport.calling(link, is_idle=self._is_idle) as channel:
                invoke: Any = channel.stream_stream("/gearmesh.v1.WorkerService/Work")
                call = invoke(self._frames(stream, hello), metadata=metadata_of(stream.credentials))
                stream.stop.attach(call)
                for body in call:
                    link.received(len(body))
                    frame = ServeFrame.FromString(body)
                    with session.lock:
                        self._receive(stream, frame)
        except GearmeshError as failed:
            error = failed
            if link.successor is not None:
                stream.successor = link.successor
        finally:
            stream.stop.set()
            with session.lock:
                self._stream = None
                if stream.is_welcomed and session.welcome is not None:
                    self._grace_ends_at = stream.received_at + (
                        to_seconds(session.welcome.session_grace) or 10
                    )
                session.sendable.notify_all()
                session.changed.notify_all()
        return stream.leaving or error

    def _receive(self, stream: _Stream, frame: ServeFrame) -> None:
        session = self._session
        stream.received_at = time.monotonic()
        if frame.HasField("welcome"):
            verb = "opened" if session.welcome is None else "resumed"
            log.info("%s session %d at %s", verb, frame.welcome.session_id, stream.endpoint)
            stream.is_welcomed = True
            stream.silence_max = 3 * (to_seconds(frame.welcome.heartbeat_interval) or 5)
            self._grace_ends_at = None
            session.welcomed(frame.welcome)
            if not self.opened.done():
                self.opened.set_result(None)
        if frame.assignments or frame.outcome_results:
            self._worked_at = stream.received_at
        stream.is_draining |= frame.HasField("drain")
        if (temporary := session.receive(frame)) is not None:
            self._leave(stream, temporary)
        endpoints = self._transport.settings.endpoints
        if frame.HasField("redirect") and not frame.redirect.endpoints and not frame.HasField("drain"):
            spawn("credentials", self._await_credentials, stream)
        elif stream.is_redirected:
            pass
        elif frame.HasField("redirect") or (frame.HasField("drain") and len(endpoints) > 1):
            stream.is_redirected = True
            # Addresses that the user has not listed may be unreachable from here.
            named = [
                at
                for at, one in enumerate(endpoints)
                if at != stream.index and one in frame.redirect.endpoints
            ]
            reason = frame.redirect.reason or frame.drain.reason
            why = GearmeshError(f"the node asks to reconnect: {reason}", "SHUTTING_DOWN")
            spawn("move", self._move, stream, named, why)
        if session.send_queue:
            session.sendable.notify()

    def _await_credentials(self, stream: _Stream) -> None:
        """Keeps the stream until the next credential exists, so that a slow issuer costs no grace period."""
        level = logging.WARNING
        while not self._renew(stream, level):
            level = logging.DEBUG
            if stream.stop.event.wait(1):
                return
        why = connection_lost("reconnecting with the next credential")
        # Another certificate needs another channel.
        if replace(self._transport.credentials, token=None) != replace(stream.credentials, token=None):
            return self._move(stream, [stream.index], why)
        with self._session.lock:
            if not stream.is_redirected:
                stream.successor = stream.index
                self._leave(stream, why)

    def _move(self, stream: _Stream, proposed: list[int], why: GearmeshError) -> None:
        """Keeps the stream until the next channel is open, so that a slow handshake costs no grace period."""
        self._renew(stream)
        # A draining node assigns no more jobs, and serves no calls. Staying would only delay its return.
        found = self._transport.connect_next(
            stream.link,
            proposed,
            stream.stop.event,
            lambda is_sure: stream.is_draining and (is_sure or not self._has_jobs()),
        )
        with self._session.lock:
            # A worker that is leaving needs the stream for its goodbye.
            if not stream.stop.event.is_set() and not self._is_last_stream:
                stream.successor = stream.successor if found is None else found
                self._leave(stream, why)

    def _has_jobs(self) -> bool:
        """Needs no lock."""
        return bool(self._session.running or self._session.unanswered)

    def _is_idle(self) -> bool:
        return not self._has_jobs() and time.monotonic() > self._worked_at + _IDLE_SECONDS

    def _leave(self, stream: _Stream, why: GearmeshError) -> None:
        if stream.leaving is None:
            stream.leaving, stream.leave_by = why, time.monotonic() + 1
            self._session.sendable.notify_all()

    def _frames(self, stream: _Stream, hello: WorkFrame) -> Iterator[bytes]:
        """gRPC asks for a frame when it has written the previous one. Messages collect in the meantime."""
        session, send_queue, ended = self._session, self._session.send_queue, stream.stop.event
        yield hello.SerializeToString()
        acked: list[Lease] = []
        while True:
            frame = WorkFrame()
            with session.lock:
                if ended.is_set():
                    return
                if acked:
                    session.start(acked)
                session.sendable.wait_for(
                    lambda: (stream.is_welcomed and send_queue) or stream.leaving or ended.is_set(),
                    min(self._heartbeat_seconds, stream.silence_max / 3) / 2,
                )
                if ended.is_set() or (stream.leaving and not send_queue):
                    break
                had_data = bool(send_queue.data)
                acked = send_queue.take(frame) if stream.is_welcomed else []
                if had_data:
                    session.changed.notify_all()
            yield frame.SerializeToString()
        stream.stop.set()

    def _monitor(self) -> None:
        session = self._session
        previous = time.monotonic()
        while not self.closed.wait(_TICK_SECONDS):
            now = time.monotonic()
            passed, previous = now - previous, now
            # While the process was blocked, frames may have arrived that are still unread.
            blocked = max(0.0, passed - 5 * _TICK_SECONDS)
            with session.lock:
                session.tick(now)
                stream = self._stream
                if self._grace_ends_at is not None and stream is not None and stream.link.is_still_fit:
                    # The hello waits for a stalled log, and so does the grace period in the cluster.
                    self._grace_ends_at += passed
                if self._grace_ends_at is not None and now >= self._grace_ends_at:
                    self._grace_ends_at = None
                    session.doubt_all()
                if stream is None:
                    continue
                stream.received_at = min(now, stream.received_at + blocked)
                if now - stream.received_at > stream.silence_max * stream.patience:
                    stream.has_timed_out = True
                    stream.leaving, stream.leave_by = (
                        connection_lost(f"{stream.endpoint} does not answer"),
                        now,
                    )
            if stream.leaving is not None and now >= stream.leave_by:
                stream.stop.set()
