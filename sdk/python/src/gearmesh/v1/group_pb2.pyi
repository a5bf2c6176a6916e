import datetime

from gearmesh.v1 import common_pb2 as _common_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GroupState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    GROUP_STATE_UNSPECIFIED: _ClassVar[GroupState]
    GROUP_STATE_OPEN: _ClassVar[GroupState]
    GROUP_STATE_CLOSED: _ClassVar[GroupState]
    GROUP_STATE_SUCCEEDED: _ClassVar[GroupState]
    GROUP_STATE_FAILED: _ClassVar[GroupState]
    GROUP_STATE_CANCELLED: _ClassVar[GroupState]
GROUP_STATE_UNSPECIFIED: GroupState
GROUP_STATE_OPEN: GroupState
GROUP_STATE_CLOSED: GroupState
GROUP_STATE_SUCCEEDED: GroupState
GROUP_STATE_FAILED: GroupState
GROUP_STATE_CANCELLED: GroupState

class GroupCounts(_message.Message):
    __slots__ = ("jobs", "live", "succeeded", "failed", "skipped", "not_needed", "coalesced")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    LIVE_FIELD_NUMBER: _ClassVar[int]
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    NOT_NEEDED_FIELD_NUMBER: _ClassVar[int]
    COALESCED_FIELD_NUMBER: _ClassVar[int]
    jobs: int
    live: int
    succeeded: int
    failed: int
    skipped: int
    not_needed: int
    coalesced: int
    def __init__(self, jobs: _Optional[int] = ..., live: _Optional[int] = ..., succeeded: _Optional[int] = ..., failed: _Optional[int] = ..., skipped: _Optional[int] = ..., not_needed: _Optional[int] = ..., coalesced: _Optional[int] = ...) -> None: ...

class Step(_message.Message):
    __slots__ = ("name", "job_id", "state", "error_code", "group", "after", "error_message")
    NAME_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    name: str
    job_id: str
    state: _common_pb2.JobState
    error_code: str
    group: Group
    after: _containers.RepeatedCompositeFieldContainer[_common_pb2.After]
    error_message: str
    def __init__(self, name: _Optional[str] = ..., job_id: _Optional[str] = ..., state: _Optional[_Union[_common_pb2.JobState, str]] = ..., error_code: _Optional[str] = ..., group: _Optional[_Union[Group, _Mapping]] = ..., after: _Optional[_Iterable[_Union[_common_pb2.After, _Mapping]]] = ..., error_message: _Optional[str] = ...) -> None: ...

class Group(_message.Message):
    __slots__ = ("id", "namespace", "name", "parent_id", "state", "counts", "functions", "keep", "fail_fast", "idle_timeout", "retention", "abandoned", "created_at", "finished_at", "revision", "steps", "retrying")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    KEEP_FIELD_NUMBER: _ClassVar[int]
    FAIL_FAST_FIELD_NUMBER: _ClassVar[int]
    IDLE_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    RETENTION_FIELD_NUMBER: _ClassVar[int]
    ABANDONED_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    RETRYING_FIELD_NUMBER: _ClassVar[int]
    id: str
    namespace: str
    name: str
    parent_id: str
    state: GroupState
    counts: GroupCounts
    functions: _containers.RepeatedScalarFieldContainer[str]
    keep: bool
    fail_fast: bool
    idle_timeout: _duration_pb2.Duration
    retention: _duration_pb2.Duration
    abandoned: bool
    created_at: _timestamp_pb2.Timestamp
    finished_at: _timestamp_pb2.Timestamp
    revision: str
    steps: _containers.RepeatedCompositeFieldContainer[Step]
    retrying: int
    def __init__(self, id: _Optional[str] = ..., namespace: _Optional[str] = ..., name: _Optional[str] = ..., parent_id: _Optional[str] = ..., state: _Optional[_Union[GroupState, str]] = ..., counts: _Optional[_Union[GroupCounts, _Mapping]] = ..., functions: _Optional[_Iterable[str]] = ..., keep: bool = ..., fail_fast: bool = ..., idle_timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., retention: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., abandoned: bool = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., finished_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., revision: _Optional[str] = ..., steps: _Optional[_Iterable[_Union[Step, _Mapping]]] = ..., retrying: _Optional[int] = ...) -> None: ...

class CreateGroupRequest(_message.Message):
    __slots__ = ("namespace", "group_id", "name", "parent_id", "keep", "fail_fast", "idle_timeout", "retention", "fingerprint")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    KEEP_FIELD_NUMBER: _ClassVar[int]
    FAIL_FAST_FIELD_NUMBER: _ClassVar[int]
    IDLE_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    RETENTION_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    group_id: str
    name: str
    parent_id: str
    keep: bool
    fail_fast: bool
    idle_timeout: _duration_pb2.Duration
    retention: _duration_pb2.Duration
    fingerprint: str
    def __init__(self, namespace: _Optional[str] = ..., group_id: _Optional[str] = ..., name: _Optional[str] = ..., parent_id: _Optional[str] = ..., keep: bool = ..., fail_fast: bool = ..., idle_timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., retention: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., fingerprint: _Optional[str] = ...) -> None: ...

class CloseGroupRequest(_message.Message):
    __slots__ = ("namespace", "group_id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    group_id: str
    def __init__(self, namespace: _Optional[str] = ..., group_id: _Optional[str] = ...) -> None: ...

class CancelGroupRequest(_message.Message):
    __slots__ = ("namespace", "group_id", "clean_up")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    CLEAN_UP_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    group_id: str
    clean_up: bool
    def __init__(self, namespace: _Optional[str] = ..., group_id: _Optional[str] = ..., clean_up: bool = ...) -> None: ...

class WindDownGroupRequest(_message.Message):
    __slots__ = ("namespace", "group_id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    group_id: str
    def __init__(self, namespace: _Optional[str] = ..., group_id: _Optional[str] = ...) -> None: ...

class DeleteGroupRequest(_message.Message):
    __slots__ = ("namespace", "group_id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    group_id: str
    def __init__(self, namespace: _Optional[str] = ..., group_id: _Optional[str] = ...) -> None: ...

class DeleteGroupResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class GetGroupRequest(_message.Message):
    __slots__ = ("namespace", "group_id", "consistency", "min_revision")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    group_id: str
    consistency: _common_pb2.Consistency
    min_revision: str
    def __init__(self, namespace: _Optional[str] = ..., group_id: _Optional[str] = ..., consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ...) -> None: ...

class ListGroupsRequest(_message.Message):
    __slots__ = ("namespace", "states", "name", "parent_id", "page_size", "page_token", "consistency", "min_revision")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    states: _containers.RepeatedScalarFieldContainer[GroupState]
    name: str
    parent_id: str
    page_size: int
    page_token: str
    consistency: _common_pb2.Consistency
    min_revision: str
    def __init__(self, namespace: _Optional[str] = ..., states: _Optional[_Iterable[_Union[GroupState, str]]] = ..., name: _Optional[str] = ..., parent_id: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ...) -> None: ...

class ListGroupsResponse(_message.Message):
    __slots__ = ("groups", "next_page_token")
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[Group]
    next_page_token: str
    def __init__(self, groups: _Optional[_Iterable[_Union[Group, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...
