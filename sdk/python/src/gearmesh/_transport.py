"""Channels to the nodes of a cluster, and calls that continue at another node."""

import contextlib
import functools
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Any, Literal, TypeVar

import grpc
from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp

from gearmesh._errors import GearmeshError, TimedOut
from gearmesh._monitor import TICK_SECONDS, Idleness, Link, chance
from gearmesh._search import HANDSHAKE_SECONDS, Goal, Search
from gearmesh._settings import Credentials, Settings, is_loopback
from gearmesh._status import connection_lost, error_of_call, is_local_to_node, is_temporary
from gearmesh._threads import Stop, spawn
from gearmesh._values import to_seconds, ulids

M = TypeVar("M", bound=Message)
#: Each connection group has its own connection, because a connection carries at most 1,000 calls at a time.
#: Transfers continue in "slow" after a lost connection, because the answers to pings may wait behind data.
ConnectionGroup = Literal["calls", "waits", "work", "slow"]

#: Seconds after which an unanswered call is repeated at the next node. It doubles with each timeout.
_TRY_SECONDS = 5.0
#: Time limit for connecting without TLS, outside a search.
_CONNECT_SECONDS = 3
_PINGS = [
    ("grpc.keepalive_time_ms", 5_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.ping_timeout_ms", 5_000),
    ("grpc.http2.max_pings_without_data", 0),
]
_OPTIONS = [
    # With the global pool, a forked process would use the connections of its parent.
    ("grpc.use_local_subchannel_pool", 1),
    # The retry layer would report a buffered acknowledgement as written.
    ("grpc.enable_retries", 0),
    ("grpc.service_config_disable_resolution", 1),
    ("grpc.max_receive_message_length", -1),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 1_000),
    ("grpc.dns_min_time_between_resolutions_ms", 1_000),
]

#: Id of the process that opened the first channel.
_first_pid: int | None = None


def _prepare_grpc() -> None:
    global _first_pid
    if _first_pid is None:
        _first_pid = os.getpid()
        monkey = sys.modules.get("gevent.monkey")
        if monkey is not None and monkey.is_module_patched("socket"):
            from grpc.experimental import gevent

            gevent.init_gevent()
    elif _first_pid != os.getpid():
        support = os.environ.get("GRPC_ENABLE_FORK_SUPPORT", "1")
        if support.lower() in ("0", "f", "false", "n", "no"):
            raise RuntimeError(
                f"this process was forked after its parent used Gearmesh, and GRPC_ENABLE_FORK_SUPPORT is "
                f"{support}, so calls would hang: unset the variable, or make no call before the fork"
            )


def backoff(failures: int, endpoints: int) -> float:
    """Seconds before the next try: 0 until every endpoint has failed, then up to 1."""
    if failures < endpoints:
        return 0.0
    return min(1.0, 0.01 * 2.0 ** min(10, failures - endpoints)) * chance.uniform(0.5, 1.0)


class Transport:
    """Connections of one process. Safe for use by many threads."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.credentials = settings.credentials()
        #: Each process has its own order of endpoints, so that those of a lost node spread over all others.
        self._order = chance.sample(range(len(settings.endpoints)), len(settings.endpoints))
        #: Index of the endpoint for the next call.
        self.current = self._order[0]
        self.is_closed = False
        #: Time limit for a call of an attempt. It is long because the failure would repeat the job.
        self.stall_seconds = max(settings.timeout, 300)
        #: Size up to which a payload that is usually uploaded gets one try in a message. Uploads set it.
        self.medium_bytes = 0
        #: Time of the cluster minus the local time, seconds.
        self._skew = 0.0
        #: Reentrant, because the garbage collector can end an abandoned stream in any thread.
        self._lock = threading.RLock()
        self._links: dict[tuple[int, ConnectionGroup], Link] = {}
        self._searches: dict[ConnectionGroup, Search] = {}
        self._is_ticking = False
        #: Channels with earlier certificates. Their calls continue until the next renewal.
        self._retired: list[Link] = []
        #: Channels that a search has replaced. Each closes when its calls have ended.
        self._replaced: list[Link] = []

    def after(self, index: int) -> int:
        """Returns the endpoint to try if this one fails."""
        return self._order[self._order.index(index) - 1]

    def now(self) -> float:
        """Estimated time of the cluster, seconds since 1970."""
        return time.time() + self._skew

    def observe(self, server_time: Timestamp) -> None:
        if server_time.seconds:
            skew = to_seconds(server_time) - time.time()
            self._skew = skew if abs(skew) > 1 else 0.0

    def new_id(self) -> str:
        return ulids(self.now(), 1)[0]

    def renew(self) -> None:
        """Reads the credentials again. Keeps the old ones if that raises GearmeshError."""
        try:
            fresh = self.settings.credentials()
        except Exception as error:
            raise GearmeshError(f"cannot renew the credentials: {error}", "CREDENTIALS_FAILED") from error
        outdated: list[Link] = []
        with self._lock:
            if replace(fresh, token=None) != replace(self.credentials, token=None):
                outdated, self._retired = self._retired, list(self._links.values())
                self._links = {}
            self.credentials = fresh
        for link in outdated:
            link.channel.close()

    def link(self, index: int, group: ConnectionGroup) -> Link:
        with self._lock:
            if self.is_closed:
                raise GearmeshError("the app was closed", "CLOSED")
            if (index, group) not in self._links:
                self._links[index, group] = self._connect(group, index, is_patient=False)
            return self._links[index, group]

    @contextlib.contextmanager
    def calling(self, link: Link, size: int = 0, is_idle: Idleness | None = None) -> Iterator[grpc.Channel]:
        """Encloses one call that sends `size` bytes, and converts its errors to GearmeshError.

        The call ends as after a lost connection if its node is silent and another one is fit.
        """
        endpoint = self.settings.endpoints[link.index]
        try:
            with self._lock:
                link.begin_call(size, is_idle)
                self._begin_checks()
            yield link.channel
            link.has_answered = True
        except (grpc.RpcError, ValueError) as failed:
            # A closed channel raises ValueError.
            if link.successor is not None:
                raise connection_lost(
                    f"{endpoint} is silent or has no leader, and another node is fit"
                ) from None
            if isinstance(failed, grpc.RpcError):
                raise error_of_call(failed, endpoint) from None
            raise
        finally:
            with self._lock:
                link.end_call(is_idle)

    def sending(self, link: Link, size: int) -> None:
        """Precedes a further message of a call."""
        # The call itself reports a closed channel.
        with self._lock, contextlib.suppress(ValueError):
            link.sending(size)

    def connect_next(
        self, link: Link, proposed: Sequence[int], stop: threading.Event, may_leave: Callable[[bool], bool]
    ) -> int | None:
        """Waits until the group "work" has a channel that can replace `link`, and returns its endpoint.

        Returns None after `stop`, or if every endpoint has refused a channel and `may_leave` returns true.
        Its argument is false while further channels to a single address may still lead to another node.
        """
        goal, pause = Goal(is_decided=True, proposed=proposed), 0.001
        with self._lock:
            search = self._search("work")
            search.restart()
        while not stop.is_set():
            with self._lock:
                if self.is_closed:
                    break
                self._begin_checks()
                if (found := search.poll(link.index, goal)) is not None:
                    return self._adopt(found, link, "work").index
                if search.is_exhausted and may_leave(not search.has_balanced_try):
                    break
            # The first polls are frequent, because a stopping node waits for its workers.
            stop.wait(pause := min(TICK_SECONDS, 1.25 * pause))
        return None

    def _begin_checks(self) -> None:
        if not self._is_ticking:
            self._is_ticking = True
            # No thread can start while the interpreter exits.
            with contextlib.suppress(RuntimeError):
                spawn("links", self._check_links)

    def _check_links(self) -> None:
        is_needed = True
        while is_needed:
            time.sleep(TICK_SECONDS)
            with self._lock:
                if self.is_closed:
                    return
                unused: list[Link] = []
                for (_, group), link in list(self._links.items()):
                    if link.tick():
                        unused += self._replace(link, group)
                for link in list(self._replaced):
                    link.tick()
                    if not link.needs_ticks:
                        self._replaced.remove(link)
                        link.successor = link.index
                        unused.append(link)
                searches = self._searches.values()
                unused += [link for search in searches for link in search.expired()]
                is_searching = bool(self._replaced) or any(search.links for search in searches)
                is_needed = is_searching or any(link.needs_ticks for link in self._links.values())
                self._is_ticking = is_needed
            for link in unused:
                link.channel.close()

    def _search(self, group: ConnectionGroup) -> Search:
        if group not in self._searches:
            connect = functools.partial(self._connect, group, is_patient=True)
            self._searches[group] = Search(len(self._order), self.settings.tls is not None, connect)
        return self._searches[group]

    def _replace(self, link: Link, group: ConnectionGroup) -> list[Link]:
        """Advances the search for a fit node. Returns the links to close."""
        # A busy node queues TLS handshakes, and an urgent search would add many more of them.
        is_queued = not link.has_answered and self.settings.tls is not None
        if is_queued and not link.needs_hedge:
            return []
        goal = Goal(is_urgent=link.is_urgent and not is_queued, is_decided=is_queued)
        found = self._search(group).poll(link.index, goal)
        if found is None:
            return []
        del self._links[link.index, group]
        self._adopt(found, link, group).follow(link)
        link.successor = found.index
        return [link]

    def _adopt(self, found: Link, left: Link, group: ConnectionGroup) -> Link:
        """Returns the link for later calls. It is `found`, unless other calls already wait at a fit node."""
        present = self._links.get((found.index, group))
        if present is not None and present is not left and present.is_still_fit:
            found, present = present, found
        if present is not None:
            self._replaced.append(present)
        self._links[found.index, group], self.current = found, found.index
        return found

    def _connect(self, group: ConnectionGroup, index: int, is_patient: bool) -> Link:
        channel = self._open(self.settings.endpoints[index], group, is_patient)
        return Link(index, channel, lambda: metadata_of(self.credentials))

    def _open(self, endpoint: str, group: ConnectionGroup, is_patient: bool) -> grpc.Channel:
        _prepare_grpc()
        # http_proxy and https_proxy are meant for web traffic.
        uses_proxy = bool(os.environ.get("grpc_proxy")) and not is_loopback(endpoint)  # noqa: SIM112
        options: list[tuple[str, Any]] = [*_OPTIONS, ("grpc.enable_http_proxy", int(uses_proxy))]
        if group in ("calls", "waits"):
            options += _PINGS
        tls, pem = self.settings.tls, self.credentials
        seconds = HANDSHAKE_SECONDS if is_patient or tls is not None else _CONNECT_SECONDS
        # Despite its name, this is the time limit for connecting.
        options.append(("grpc.min_reconnect_backoff_ms", 1_000 * seconds))
        if tls is None:
            return grpc.insecure_channel(endpoint, options)
        if tls.server_name:
            options.append(("grpc.ssl_target_name_override", tls.server_name))
        return grpc.secure_channel(endpoint, grpc.ssl_channel_credentials(pem.ca, pem.key, pem.cert), options)

    def call(self, method: str, request: Message, response: type[M], tries: "Tries | None" = None) -> M:
        """Sends a unary call that is safe to repeat. `method` has the form `JobService/GetJob`."""
        tries = tries or Tries(self, changes=not method.partition("/")[2].startswith(("Get", "List")))
        body = request.SerializeToString()
        while True:
            try:
                with self.calling(tries.link("calls"), len(body)) as channel:
                    invoke: Any = channel.unary_unary(f"/gearmesh.v1.{method}")
                    return response.FromString(invoke(body, timeout=tries.seconds(), metadata=tries.metadata))
            except GearmeshError as error:
                if tries.is_single:
                    raise
                tries.failed(error)

    def stream(
        self,
        method: str,
        request: Message,
        response: type[M],
        tries: "Tries",
        timeout: float | None,
        group: ConnectionGroup = "waits",
    ) -> Iterator[M]:
        """Yields the responses of one call at one node. The caller decides how to continue after an error."""
        link = tries.link(group)
        with self.calling(link, request.ByteSize()) as channel:
            invoke: Any = channel.unary_stream(f"/gearmesh.v1.{method}")
            call = invoke(request.SerializeToString(), timeout=timeout, metadata=tries.metadata)
            tries.stop.attach(call)
            try:
                for body in call:
                    link.received(len(body))
                    yield response.FromString(body)
            finally:
                call.cancel()

    def close(self) -> None:
        with self._lock:
            self.is_closed = True
            links = [*self._links.values(), *self._retired, *self._replaced]
            links += [link for search in self._searches.values() for link in search.links]
        for link in links:
            link.channel.close()


def metadata_of(credentials: Credentials) -> tuple[tuple[str, str], ...]:
    token = () if credentials.token is None else (("authorization", f"Bearer {credentials.token}"),)
    return (("gearmesh-blobs", "download"), *token)


class Tries:
    """Repetitions of one call: the next node, the pause before it, and the time limit."""

    def __init__(
        self, transport: Transport, *, changes: bool, timeout: float | None = None, stop: Stop | None = None
    ) -> None:
        self.stop = stop or Stop()
        self.in_doubt = False
        #: True if `Transport.call` leaves the next try to its caller.
        self.is_single = False
        self.transfer_group: ConnectionGroup = "waits"
        self._transport = transport
        self._changes = changes
        self._timeout = transport.settings.timeout if timeout is None else timeout
        self._index = transport.current
        #: Link of the latest try.
        self._link: Link | None = None
        self._credentials = transport.credentials
        self._try_seconds = _TRY_SECONDS
        self._refusals = 0
        self.restart()

    def restart(self) -> None:
        """Begins the time limit again, because the call has made progress."""
        self._until = time.monotonic() + self._timeout
        self._failures = 0

    @property
    def metadata(self) -> tuple[tuple[str, str], ...]:
        return metadata_of(self._credentials)

    def link(self, group: ConnectionGroup) -> Link:
        if self._link is None:
            # An upload before the first try may have left a node.
            self._index = self._transport.current
        self._credentials = self._transport.credentials
        try:
            self._link = self._transport.link(self._index, group)
        except GearmeshError as closed:
            closed.in_doubt = self.in_doubt
            raise
        return self._link

    def seconds(self) -> float:
        """Time limit of the next try."""
        return max(0.05, min(self._try_seconds, self._until - time.monotonic()))

    def transfer_seconds(self, size: int) -> float:
        """Time limit of the next try of a transfer. It allows for 100 kB/s, and doubles with each timeout."""
        return (60 + size / 100_000) * self._try_seconds / _TRY_SECONDS

    def failed(self, error: GearmeshError) -> None:
        """Prepares the next try, or raises if there is none."""
        transport = self._transport
        count = len(transport.settings.endpoints)
        self.in_doubt = error.in_doubt = self._changes and (self.in_doubt or error.in_doubt)
        if self.stop.event.is_set():
            raise error
        if error.reason == "UNAUTHENTICATED":
            if not self._has_new_credentials(error) or self._refusals > count:
                raise error
            self._refusals += 1
            return
        if transport.settings.tls is not None and error.reason in ("CONNECTION_FAILED", "CONNECTION_LOST"):
            self._has_new_credentials(error)
        if is_local_to_node(error):
            self._refusals += 1
            if self._refusals >= count:
                raise error
        elif not is_temporary(error):
            raise error
        if error.reason == "TIMED_OUT":
            self._try_seconds *= 2
        self._failures += 1
        successor = self._link.successor if self._link else None
        if error.reason == "CONNECTION_LOST" and successor is None:
            self.transfer_group = "slow"
        self._index = transport.current = transport.after(self._index) if successor is None else successor
        pause = backoff(self._failures, count)
        if time.monotonic() + pause >= self._until:
            message = f"no node answered within {self._timeout:g} s: {error}"
            raise TimedOut(message, "TIMED_OUT", in_doubt=self.in_doubt) from error
        if self.stop.event.wait(pause):
            raise error

    def failed_with_others(self, shared: GearmeshError, *, is_sent: bool = True) -> None:
        """Like `failed`, for a try that several callers have shared.

        A lasting error may be that of another caller, so it only counts when a call of its own gets it.
        """
        in_doubt = shared.in_doubt and is_sent
        if is_temporary(shared):
            self.failed(type(shared)(str(shared), shared.reason, in_doubt=in_doubt, metadata=shared.metadata))
        else:
            self.in_doubt |= self._changes and in_doubt

    def _has_new_credentials(self, error: GearmeshError) -> bool:
        try:
            self._transport.renew()
        except GearmeshError as unreadable:
            error.add_note(str(unreadable))
        return self._transport.credentials != self._credentials
