"""Groups: sets of jobs with a common end."""

import contextlib
import time
from collections import deque
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from types import TracebackType
from typing import Any, Literal, Self

from gearmesh import _outbox
from gearmesh._client import Client
from gearmesh._errors import GearmeshError, TimedOut
from gearmesh._job import deadline_of
from gearmesh._outbox_row import closing_row
from gearmesh._threads import Stop, in_thread
from gearmesh._values import Seconds
from gearmesh.v1 import group_pb2

GroupState = Literal["open", "closed", "succeeded", "failed", "cancelled", "unknown"]
_STATES: dict[int, GroupState] = {1: "open", 2: "closed", 3: "succeeded", 4: "failed", 5: "cancelled"}


@dataclass(frozen=True, slots=True)
class GroupInfo:
    """State of a group. The numbers count its members, including those of nested groups."""

    id: str
    state: GroupState
    jobs: int
    live: int
    succeeded: int
    failed: int
    skipped: int
    retrying: int = 0
    """Live members with a failed attempt."""


class Group:
    """Reference to a group. `with` creates it and then closes it, or cancels it after an exception."""

    def __init__(self, client: Client, request: group_pb2.CreateGroupRequest) -> None:
        self.id = request.group_id
        self._client = client
        self._request = request
        self._has_outbox_members = False
        self._is_closed_by_outbox = False

    def __repr__(self) -> str:
        return f"<Group {self.id}>"

    def create(self) -> GroupInfo:
        """Creates the group. If it exists with the same options, returns its state."""
        return self._call("CreateGroup", self._request)

    def close(self) -> GroupInfo:
        """Lets the group end when all its members have ended."""
        if self._has_outbox_members or self.id in self._client._outbox_groups:
            raise RuntimeError(f"group {self.id} has members in the outbox: call close_in_transaction")
        return self._call("CloseGroup", group_pb2.CloseGroupRequest(group_id=self.id))

    def close_in_transaction(self, connection: Any) -> None:
        """Lets the relay close the group, after it has submitted the members that are in the outbox."""
        if not self._client._submitter().is_recorder:
            _outbox.insert(connection, self._client._outbox_table, closing_row(self.id))
        self._is_closed_by_outbox = True

    async def aclose_in_transaction(self, connection: Any) -> None:
        if not self._client._submitter().is_recorder:
            await _outbox.ainsert(connection, self._client._outbox_table, closing_row(self.id))
        self._is_closed_by_outbox = True

    def cancel(self, *, clean_up: bool = True) -> GroupInfo:
        """Members that wait for a failure or any end still run, as do their successors, unless `clean_up` is false."""
        if clean_up:
            return self._call("WindDownGroup", group_pb2.WindDownGroupRequest(group_id=self.id))
        return self._call("CancelGroup", group_pb2.CancelGroupRequest(group_id=self.id, clean_up=False))

    def info(self) -> GroupInfo:
        return self._call("GetGroup", group_pb2.GetGroupRequest(group_id=self.id))

    def wait(self, timeout: Seconds | None = None) -> GroupInfo:
        """Returns when the group has ended, also if it has failed. Raises TimedOut after `timeout`."""
        return self._wait(deadline_of(timeout), Stop())

    def watch(self, timeout: Seconds | None = None) -> Iterator[GroupInfo]:
        """Yields the state at once, when a read shows a change, and at the end. Raises like `wait`."""
        return self._watch(deadline_of(timeout), Stop())

    async def acreate(self) -> GroupInfo:
        return await in_thread(self.create)

    async def aclose(self) -> GroupInfo:
        return await in_thread(self.close)

    async def acancel(self, *, clean_up: bool = True) -> GroupInfo:
        return await in_thread(lambda: self.cancel(clean_up=clean_up))

    async def ainfo(self) -> GroupInfo:
        return await in_thread(self.info)

    async def await_end(self, timeout: Seconds | None = None) -> GroupInfo:
        """`wait` for asyncio."""
        deadline, stop = deadline_of(timeout), Stop()
        return await in_thread(lambda: self._wait(deadline, stop), stop)

    async def awatch(self, timeout: Seconds | None = None) -> AsyncIterator[GroupInfo]:
        stop = Stop()
        changes = self._watch(deadline_of(timeout), stop)
        while info := await in_thread(lambda: next(changes, None), stop):
            yield info

    def __enter__(self) -> Self:
        self.create()
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> None:
        if error is None:
            if not self._is_closed_by_outbox:
                self.close()
            return
        # If this call fails too, the group fails after its idle timeout.
        with contextlib.suppress(GearmeshError):
            self.cancel()

    async def __aenter__(self) -> Self:
        return await in_thread(self.__enter__)

    async def __aexit__(
        self, kind: object, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await in_thread(lambda: self.__exit__(kind, error, traceback))

    def _expect_row(self) -> None:
        if not self._has_outbox_members and not self._client._submitter().is_recorder:
            self._client._outbox_groups.append(self.id)
        # A closing row covers only the rows before it.
        self._has_outbox_members, self._is_closed_by_outbox = True, False

    def _wait(self, deadline: float | None, stop: Stop) -> GroupInfo:
        return deque(self._watch(deadline, stop), maxlen=1)[0]

    def _watch(self, deadline: float | None, stop: Stop) -> Iterator[GroupInfo]:
        pause, shown = 0.01, None
        while (info := self.info()).state in ("open", "closed"):
            if info != shown:
                yield (shown := info)
            left = pause if deadline is None else deadline - time.monotonic()
            if left <= 0 or stop.event.wait(min(pause, left)):
                raise TimedOut(f"group {self.id} has not ended in time", "TIMED_OUT")
            pause = min(1.0, pause * 1.5)
        yield info

    def _call(self, method: str, request: Any) -> GroupInfo:
        transport = self._client._transport()
        request.namespace = transport.settings.namespace
        group = transport.call(f"GroupService/{method}", request, group_pb2.Group)
        counts, state = group.counts, _STATES.get(group.state, "unknown")
        return GroupInfo(
            group.id,
            state,
            counts.jobs,
            counts.live,
            counts.succeeded,
            counts.failed,
            counts.skipped,
            group.retrying,
        )
