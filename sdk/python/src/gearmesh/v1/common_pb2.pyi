import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Priority(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PRIORITY_UNSPECIFIED: _ClassVar[Priority]
    PRIORITY_HIGH: _ClassVar[Priority]
    PRIORITY_NORMAL: _ClassVar[Priority]
    PRIORITY_LOW: _ClassVar[Priority]

class JobState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    JOB_STATE_UNSPECIFIED: _ClassVar[JobState]
    JOB_STATE_SCHEDULED: _ClassVar[JobState]
    JOB_STATE_QUEUED: _ClassVar[JobState]
    JOB_STATE_RUNNING: _ClassVar[JobState]
    JOB_STATE_SUCCEEDED: _ClassVar[JobState]
    JOB_STATE_FAILED: _ClassVar[JobState]
    JOB_STATE_CANCELLED: _ClassVar[JobState]
    JOB_STATE_EXPIRED: _ClassVar[JobState]

class Consistency(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CONSISTENCY_UNSPECIFIED: _ClassVar[Consistency]
    CONSISTENCY_LINEARIZABLE: _ClassVar[Consistency]
    CONSISTENCY_EVENTUAL: _ClassVar[Consistency]

class JobView(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    JOB_VIEW_UNSPECIFIED: _ClassVar[JobView]
    JOB_VIEW_BASIC: _ClassVar[JobView]
    JOB_VIEW_FULL: _ClassVar[JobView]

class Attempts(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ATTEMPTS_UNSPECIFIED: _ClassVar[Attempts]
    ATTEMPTS_AT_MOST_ONCE: _ClassVar[Attempts]

class HeldReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    HELD_REASON_UNSPECIFIED: _ClassVar[HeldReason]
    HELD_REASON_RUNNING: _ClassVar[HeldReason]
    HELD_REASON_RATE: _ClassVar[HeldReason]
    HELD_REASON_KEY_RUNNING: _ClassVar[HeldReason]
    HELD_REASON_KEY_RATE: _ClassVar[HeldReason]
    HELD_REASON_KEY_PAUSED: _ClassVar[HeldReason]
    HELD_REASON_KEY_ORDER: _ClassVar[HeldReason]
    HELD_REASON_KEY_FAILED: _ClassVar[HeldReason]
    HELD_REASON_SHARED_RUNNING: _ClassVar[HeldReason]
    HELD_REASON_SHARED_RATE: _ClassVar[HeldReason]
    HELD_REASON_SHARED_COST: _ClassVar[HeldReason]
    HELD_REASON_SHARED_PAUSED: _ClassVar[HeldReason]
    HELD_REASON_QUOTA_RUNNING: _ClassVar[HeldReason]

class On(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ON_UNSPECIFIED: _ClassVar[On]
    ON_SUCCEEDED: _ClassVar[On]
    ON_ENDED: _ClassVar[On]
    ON_FAILED: _ClassVar[On]
    ON_EACH: _ClassVar[On]
    ON_UNDO: _ClassVar[On]

class ConditionState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CONDITION_STATE_UNSPECIFIED: _ClassVar[ConditionState]
    CONDITION_STATE_OPEN: _ClassVar[ConditionState]
    CONDITION_STATE_MET: _ClassVar[ConditionState]
    CONDITION_STATE_UNMET: _ClassVar[ConditionState]

class EntryKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ENTRY_KIND_UNSPECIFIED: _ClassVar[EntryKind]
    ENTRY_KIND_RUN: _ClassVar[EntryKind]
    ENTRY_KIND_SLEEP: _ClassVar[EntryKind]
    ENTRY_KIND_WAIT: _ClassVar[EntryKind]
    ENTRY_KIND_CALL: _ClassVar[EntryKind]
    ENTRY_KIND_SIGNAL: _ClassVar[EntryKind]
    ENTRY_KIND_RECEIVE: _ClassVar[EntryKind]
    ENTRY_KIND_MESSAGE: _ClassVar[EntryKind]
    ENTRY_KIND_CANCEL: _ClassVar[EntryKind]

class EntryState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ENTRY_STATE_UNSPECIFIED: _ClassVar[EntryState]
    ENTRY_STATE_OPEN: _ClassVar[EntryState]
    ENTRY_STATE_WAITING: _ClassVar[EntryState]
    ENTRY_STATE_ENDED: _ClassVar[EntryState]
PRIORITY_UNSPECIFIED: Priority
PRIORITY_HIGH: Priority
PRIORITY_NORMAL: Priority
PRIORITY_LOW: Priority
JOB_STATE_UNSPECIFIED: JobState
JOB_STATE_SCHEDULED: JobState
JOB_STATE_QUEUED: JobState
JOB_STATE_RUNNING: JobState
JOB_STATE_SUCCEEDED: JobState
JOB_STATE_FAILED: JobState
JOB_STATE_CANCELLED: JobState
JOB_STATE_EXPIRED: JobState
CONSISTENCY_UNSPECIFIED: Consistency
CONSISTENCY_LINEARIZABLE: Consistency
CONSISTENCY_EVENTUAL: Consistency
JOB_VIEW_UNSPECIFIED: JobView
JOB_VIEW_BASIC: JobView
JOB_VIEW_FULL: JobView
ATTEMPTS_UNSPECIFIED: Attempts
ATTEMPTS_AT_MOST_ONCE: Attempts
HELD_REASON_UNSPECIFIED: HeldReason
HELD_REASON_RUNNING: HeldReason
HELD_REASON_RATE: HeldReason
HELD_REASON_KEY_RUNNING: HeldReason
HELD_REASON_KEY_RATE: HeldReason
HELD_REASON_KEY_PAUSED: HeldReason
HELD_REASON_KEY_ORDER: HeldReason
HELD_REASON_KEY_FAILED: HeldReason
HELD_REASON_SHARED_RUNNING: HeldReason
HELD_REASON_SHARED_RATE: HeldReason
HELD_REASON_SHARED_COST: HeldReason
HELD_REASON_SHARED_PAUSED: HeldReason
HELD_REASON_QUOTA_RUNNING: HeldReason
ON_UNSPECIFIED: On
ON_SUCCEEDED: On
ON_ENDED: On
ON_FAILED: On
ON_EACH: On
ON_UNDO: On
CONDITION_STATE_UNSPECIFIED: ConditionState
CONDITION_STATE_OPEN: ConditionState
CONDITION_STATE_MET: ConditionState
CONDITION_STATE_UNMET: ConditionState
ENTRY_KIND_UNSPECIFIED: EntryKind
ENTRY_KIND_RUN: EntryKind
ENTRY_KIND_SLEEP: EntryKind
ENTRY_KIND_WAIT: EntryKind
ENTRY_KIND_CALL: EntryKind
ENTRY_KIND_SIGNAL: EntryKind
ENTRY_KIND_RECEIVE: EntryKind
ENTRY_KIND_MESSAGE: EntryKind
ENTRY_KIND_CANCEL: EntryKind
ENTRY_STATE_UNSPECIFIED: EntryState
ENTRY_STATE_OPEN: EntryState
ENTRY_STATE_WAITING: EntryState
ENTRY_STATE_ENDED: EntryState

class Blob(_message.Message):
    __slots__ = ("id", "size", "sha256")
    ID_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    id: str
    size: int
    sha256: bytes
    def __init__(self, id: _Optional[str] = ..., size: _Optional[int] = ..., sha256: _Optional[bytes] = ...) -> None: ...

class RetryPolicy(_message.Message):
    __slots__ = ("max_attempts", "initial_backoff", "max_backoff", "multiplier", "jitter", "fallbacks", "repeatable")
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    INITIAL_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    MAX_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    MULTIPLIER_FIELD_NUMBER: _ClassVar[int]
    JITTER_FIELD_NUMBER: _ClassVar[int]
    FALLBACKS_FIELD_NUMBER: _ClassVar[int]
    REPEATABLE_FIELD_NUMBER: _ClassVar[int]
    max_attempts: int
    initial_backoff: _duration_pb2.Duration
    max_backoff: _duration_pb2.Duration
    multiplier: float
    jitter: float
    fallbacks: int
    repeatable: bool
    def __init__(self, max_attempts: _Optional[int] = ..., initial_backoff: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., max_backoff: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., multiplier: _Optional[float] = ..., jitter: _Optional[float] = ..., fallbacks: _Optional[int] = ..., repeatable: bool = ...) -> None: ...

class JobError(_message.Message):
    __slots__ = ("code", "message", "details", "stack")
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    STACK_FIELD_NUMBER: _ClassVar[int]
    code: str
    message: str
    details: bytes
    stack: str
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., details: _Optional[bytes] = ..., stack: _Optional[str] = ...) -> None: ...

class Progress(_message.Message):
    __slots__ = ("numerator", "denominator", "message")
    NUMERATOR_FIELD_NUMBER: _ClassVar[int]
    DENOMINATOR_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    numerator: int
    denominator: int
    message: str
    def __init__(self, numerator: _Optional[int] = ..., denominator: _Optional[int] = ..., message: _Optional[str] = ...) -> None: ...

class Checkpoint(_message.Message):
    __slots__ = ("value", "content_type")
    VALUE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    value: bytes
    content_type: str
    def __init__(self, value: _Optional[bytes] = ..., content_type: _Optional[str] = ...) -> None: ...

class Attempt(_message.Message):
    __slots__ = ("number", "worker", "node", "started_at", "ended_at", "error", "log")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    ENDED_AT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    LOG_FIELD_NUMBER: _ClassVar[int]
    number: int
    worker: str
    node: str
    started_at: _timestamp_pb2.Timestamp
    ended_at: _timestamp_pb2.Timestamp
    error: JobError
    log: str
    def __init__(self, number: _Optional[int] = ..., worker: _Optional[str] = ..., node: _Optional[str] = ..., started_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., ended_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error: _Optional[_Union[JobError, _Mapping]] = ..., log: _Optional[str] = ...) -> None: ...

class Held(_message.Message):
    __slots__ = ("reason", "used", "max", "per", "until", "blocked_by", "shared_limit")
    REASON_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    PER_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_BY_FIELD_NUMBER: _ClassVar[int]
    SHARED_LIMIT_FIELD_NUMBER: _ClassVar[int]
    reason: HeldReason
    used: int
    max: int
    per: _duration_pb2.Duration
    until: _timestamp_pb2.Timestamp
    blocked_by: str
    shared_limit: str
    def __init__(self, reason: _Optional[_Union[HeldReason, str]] = ..., used: _Optional[int] = ..., max: _Optional[int] = ..., per: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., blocked_by: _Optional[str] = ..., shared_limit: _Optional[str] = ...) -> None: ...

class PlaceInLine(_message.Message):
    __slots__ = ("ahead", "exact", "other_keys", "other_functions")
    AHEAD_FIELD_NUMBER: _ClassVar[int]
    EXACT_FIELD_NUMBER: _ClassVar[int]
    OTHER_KEYS_FIELD_NUMBER: _ClassVar[int]
    OTHER_FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    ahead: int
    exact: bool
    other_keys: int
    other_functions: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, ahead: _Optional[int] = ..., exact: bool = ..., other_keys: _Optional[int] = ..., other_functions: _Optional[_Iterable[str]] = ...) -> None: ...

class After(_message.Message):
    __slots__ = ("job_id", "group_id", "on", "state")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    ON_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    group_id: str
    on: On
    state: ConditionState
    def __init__(self, job_id: _Optional[str] = ..., group_id: _Optional[str] = ..., on: _Optional[_Union[On, str]] = ..., state: _Optional[_Union[ConditionState, str]] = ...) -> None: ...

class Job(_message.Message):
    __slots__ = ("id", "namespace", "function", "state", "priority", "payload", "payload_size", "content_type", "metadata", "traceparent", "unique_key", "foreground", "retry", "run_timeout", "start_deadline", "result_retention", "attempt", "attempts", "lease_token", "created_at", "due_at", "started_at", "finished_at", "progress", "cancel_requested", "cancel_reason", "result", "result_size", "result_content_type", "error", "data_count", "gearman_handle", "revision", "payload_blob", "result_blob", "key", "schedule_id", "nominal_at", "held", "place", "error_signature", "earlier_attempts", "log", "checkpoint", "snoozes", "unacknowledged", "after", "group_id", "at_most_once", "journal", "lease_ends_at")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_SIZE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    FOREGROUND_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    RUN_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    START_DEADLINE_FIELD_NUMBER: _ClassVar[int]
    RESULT_RETENTION_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    DUE_AT_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    CANCEL_REQUESTED_FIELD_NUMBER: _ClassVar[int]
    CANCEL_REASON_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    RESULT_SIZE_FIELD_NUMBER: _ClassVar[int]
    RESULT_CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    DATA_COUNT_FIELD_NUMBER: _ClassVar[int]
    GEARMAN_HANDLE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_BLOB_FIELD_NUMBER: _ClassVar[int]
    RESULT_BLOB_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    NOMINAL_AT_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    ERROR_SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    EARLIER_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    LOG_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    SNOOZES_FIELD_NUMBER: _ClassVar[int]
    UNACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    AT_MOST_ONCE_FIELD_NUMBER: _ClassVar[int]
    JOURNAL_FIELD_NUMBER: _ClassVar[int]
    LEASE_ENDS_AT_FIELD_NUMBER: _ClassVar[int]
    id: str
    namespace: str
    function: str
    state: JobState
    priority: Priority
    payload: bytes
    payload_size: int
    content_type: str
    metadata: _containers.ScalarMap[str, str]
    traceparent: str
    unique_key: str
    foreground: bool
    retry: RetryPolicy
    run_timeout: _duration_pb2.Duration
    start_deadline: _timestamp_pb2.Timestamp
    result_retention: _duration_pb2.Duration
    attempt: int
    attempts: _containers.RepeatedCompositeFieldContainer[Attempt]
    lease_token: int
    created_at: _timestamp_pb2.Timestamp
    due_at: _timestamp_pb2.Timestamp
    started_at: _timestamp_pb2.Timestamp
    finished_at: _timestamp_pb2.Timestamp
    progress: Progress
    cancel_requested: bool
    cancel_reason: str
    result: bytes
    result_size: int
    result_content_type: str
    error: JobError
    data_count: int
    gearman_handle: str
    revision: str
    payload_blob: Blob
    result_blob: Blob
    key: str
    schedule_id: str
    nominal_at: _timestamp_pb2.Timestamp
    held: Held
    place: PlaceInLine
    error_signature: str
    earlier_attempts: _containers.RepeatedCompositeFieldContainer[Attempt]
    log: str
    checkpoint: Checkpoint
    snoozes: int
    unacknowledged: bool
    after: _containers.RepeatedCompositeFieldContainer[After]
    group_id: str
    at_most_once: bool
    journal: Journal
    lease_ends_at: _timestamp_pb2.Timestamp
    def __init__(self, id: _Optional[str] = ..., namespace: _Optional[str] = ..., function: _Optional[str] = ..., state: _Optional[_Union[JobState, str]] = ..., priority: _Optional[_Union[Priority, str]] = ..., payload: _Optional[bytes] = ..., payload_size: _Optional[int] = ..., content_type: _Optional[str] = ..., metadata: _Optional[_Mapping[str, str]] = ..., traceparent: _Optional[str] = ..., unique_key: _Optional[str] = ..., foreground: bool = ..., retry: _Optional[_Union[RetryPolicy, _Mapping]] = ..., run_timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., start_deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., result_retention: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., attempt: _Optional[int] = ..., attempts: _Optional[_Iterable[_Union[Attempt, _Mapping]]] = ..., lease_token: _Optional[int] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., due_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., started_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., finished_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., progress: _Optional[_Union[Progress, _Mapping]] = ..., cancel_requested: bool = ..., cancel_reason: _Optional[str] = ..., result: _Optional[bytes] = ..., result_size: _Optional[int] = ..., result_content_type: _Optional[str] = ..., error: _Optional[_Union[JobError, _Mapping]] = ..., data_count: _Optional[int] = ..., gearman_handle: _Optional[str] = ..., revision: _Optional[str] = ..., payload_blob: _Optional[_Union[Blob, _Mapping]] = ..., result_blob: _Optional[_Union[Blob, _Mapping]] = ..., key: _Optional[str] = ..., schedule_id: _Optional[str] = ..., nominal_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., held: _Optional[_Union[Held, _Mapping]] = ..., place: _Optional[_Union[PlaceInLine, _Mapping]] = ..., error_signature: _Optional[str] = ..., earlier_attempts: _Optional[_Iterable[_Union[Attempt, _Mapping]]] = ..., log: _Optional[str] = ..., checkpoint: _Optional[_Union[Checkpoint, _Mapping]] = ..., snoozes: _Optional[int] = ..., unacknowledged: bool = ..., after: _Optional[_Iterable[_Union[After, _Mapping]]] = ..., group_id: _Optional[str] = ..., at_most_once: bool = ..., journal: _Optional[_Union[Journal, _Mapping]] = ..., lease_ends_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class Journal(_message.Message):
    __slots__ = ("entries", "replay")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    REPLAY_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[JournalEntry]
    replay: ReplayState
    def __init__(self, entries: _Optional[_Iterable[_Union[JournalEntry, _Mapping]]] = ..., replay: _Optional[_Union[ReplayState, _Mapping]] = ...) -> None: ...

class ReplayState(_message.Message):
    __slots__ = ("round", "order", "cleans_up", "room")
    ROUND_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    CLEANS_UP_FIELD_NUMBER: _ClassVar[int]
    ROOM_FIELD_NUMBER: _ClassVar[int]
    round: int
    order: _containers.RepeatedScalarFieldContainer[bytes]
    cleans_up: bool
    room: JournalRoom
    def __init__(self, round: _Optional[int] = ..., order: _Optional[_Iterable[bytes]] = ..., cleans_up: bool = ..., room: _Optional[_Union[JournalRoom, _Mapping]] = ...) -> None: ...

class JournalRoom(_message.Message):
    __slots__ = ("steps", "limit")
    STEPS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    steps: int
    limit: str
    def __init__(self, steps: _Optional[int] = ..., limit: _Optional[str] = ...) -> None: ...

class JournalEntry(_message.Message):
    __slots__ = ("kind", "name", "state", "value", "error_code", "error_message", "signals", "signal", "group_id", "started_at", "due_at", "ended_at", "value_id")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    DUE_AT_FIELD_NUMBER: _ClassVar[int]
    ENDED_AT_FIELD_NUMBER: _ClassVar[int]
    VALUE_ID_FIELD_NUMBER: _ClassVar[int]
    kind: EntryKind
    name: str
    state: EntryState
    value: bytes
    error_code: str
    error_message: str
    signals: _containers.RepeatedScalarFieldContainer[str]
    signal: str
    group_id: str
    started_at: _timestamp_pb2.Timestamp
    due_at: _timestamp_pb2.Timestamp
    ended_at: _timestamp_pb2.Timestamp
    value_id: str
    def __init__(self, kind: _Optional[_Union[EntryKind, str]] = ..., name: _Optional[str] = ..., state: _Optional[_Union[EntryState, str]] = ..., value: _Optional[bytes] = ..., error_code: _Optional[str] = ..., error_message: _Optional[str] = ..., signals: _Optional[_Iterable[str]] = ..., signal: _Optional[str] = ..., group_id: _Optional[str] = ..., started_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., due_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., ended_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., value_id: _Optional[str] = ...) -> None: ...
