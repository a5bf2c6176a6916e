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

class KeyOrder(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    KEY_ORDER_UNSPECIFIED: _ClassVar[KeyOrder]
    KEY_ORDER_WAITING: _ClassVar[KeyOrder]
    KEY_ORDER_RUNNING: _ClassVar[KeyOrder]
    KEY_ORDER_OLDEST: _ClassVar[KeyOrder]

class WorkerState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    WORKER_STATE_UNSPECIFIED: _ClassVar[WorkerState]
    WORKER_STATE_CONNECTED: _ClassVar[WorkerState]
    WORKER_STATE_DISCONNECTED: _ClassVar[WorkerState]
    WORKER_STATE_GONE: _ClassVar[WorkerState]
KEY_ORDER_UNSPECIFIED: KeyOrder
KEY_ORDER_WAITING: KeyOrder
KEY_ORDER_RUNNING: KeyOrder
KEY_ORDER_OLDEST: KeyOrder
WORKER_STATE_UNSPECIFIED: WorkerState
WORKER_STATE_CONNECTED: WorkerState
WORKER_STATE_DISCONNECTED: WorkerState
WORKER_STATE_GONE: WorkerState

class Queue(_message.Message):
    __slots__ = ("namespace", "function", "waiting_high", "waiting_normal", "waiting_low", "scheduled", "running", "succeeded", "failed", "cancelled", "expired", "oldest_waiting_since", "workers", "credits", "paused", "totals", "jobs_max_high", "jobs_max_normal", "jobs_max_low", "flow", "held", "keys", "defaults", "unacknowledged", "paused_by_restore", "demand", "in_backoff", "shared_limit", "stuck_slots", "stuck_workers", "declared_defaults", "result_eviction", "drained_workers")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    WAITING_HIGH_FIELD_NUMBER: _ClassVar[int]
    WAITING_NORMAL_FIELD_NUMBER: _ClassVar[int]
    WAITING_LOW_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    OLDEST_WAITING_SINCE_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    CREDITS_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    TOTALS_FIELD_NUMBER: _ClassVar[int]
    JOBS_MAX_HIGH_FIELD_NUMBER: _ClassVar[int]
    JOBS_MAX_NORMAL_FIELD_NUMBER: _ClassVar[int]
    JOBS_MAX_LOW_FIELD_NUMBER: _ClassVar[int]
    FLOW_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    UNACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    PAUSED_BY_RESTORE_FIELD_NUMBER: _ClassVar[int]
    DEMAND_FIELD_NUMBER: _ClassVar[int]
    IN_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    SHARED_LIMIT_FIELD_NUMBER: _ClassVar[int]
    STUCK_SLOTS_FIELD_NUMBER: _ClassVar[int]
    STUCK_WORKERS_FIELD_NUMBER: _ClassVar[int]
    DECLARED_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    RESULT_EVICTION_FIELD_NUMBER: _ClassVar[int]
    DRAINED_WORKERS_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    waiting_high: int
    waiting_normal: int
    waiting_low: int
    scheduled: int
    running: int
    succeeded: int
    failed: int
    cancelled: int
    expired: int
    oldest_waiting_since: _timestamp_pb2.Timestamp
    workers: int
    credits: int
    paused: bool
    totals: QueueTotals
    jobs_max_high: int
    jobs_max_normal: int
    jobs_max_low: int
    flow: QueueFlow
    held: int
    keys: int
    defaults: QueueDefaults
    unacknowledged: int
    paused_by_restore: bool
    demand: int
    in_backoff: int
    shared_limit: SharedLimit
    stuck_slots: int
    stuck_workers: _containers.RepeatedScalarFieldContainer[str]
    declared_defaults: QueueDefaults
    result_eviction: ResultEviction
    drained_workers: int
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., waiting_high: _Optional[int] = ..., waiting_normal: _Optional[int] = ..., waiting_low: _Optional[int] = ..., scheduled: _Optional[int] = ..., running: _Optional[int] = ..., succeeded: _Optional[int] = ..., failed: _Optional[int] = ..., cancelled: _Optional[int] = ..., expired: _Optional[int] = ..., oldest_waiting_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., workers: _Optional[int] = ..., credits: _Optional[int] = ..., paused: bool = ..., totals: _Optional[_Union[QueueTotals, _Mapping]] = ..., jobs_max_high: _Optional[int] = ..., jobs_max_normal: _Optional[int] = ..., jobs_max_low: _Optional[int] = ..., flow: _Optional[_Union[QueueFlow, _Mapping]] = ..., held: _Optional[int] = ..., keys: _Optional[int] = ..., defaults: _Optional[_Union[QueueDefaults, _Mapping]] = ..., unacknowledged: _Optional[int] = ..., paused_by_restore: bool = ..., demand: _Optional[int] = ..., in_backoff: _Optional[int] = ..., shared_limit: _Optional[_Union[SharedLimit, _Mapping]] = ..., stuck_slots: _Optional[int] = ..., stuck_workers: _Optional[_Iterable[str]] = ..., declared_defaults: _Optional[_Union[QueueDefaults, _Mapping]] = ..., result_eviction: _Optional[_Union[ResultEviction, _Mapping]] = ..., drained_workers: _Optional[int] = ...) -> None: ...

class ResultEviction(_message.Message):
    __slots__ = ("kept_for", "cause")
    KEPT_FOR_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    kept_for: _duration_pb2.Duration
    cause: str
    def __init__(self, kept_for: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., cause: _Optional[str] = ...) -> None: ...

class QueueDefaults(_message.Message):
    __slots__ = ("max_attempts", "initial_backoff", "max_backoff", "multiplier", "jitter", "run_timeout", "retention", "failed_retention", "retry_for", "at_most_once", "on_failure")
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    INITIAL_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    MAX_BACKOFF_FIELD_NUMBER: _ClassVar[int]
    MULTIPLIER_FIELD_NUMBER: _ClassVar[int]
    JITTER_FIELD_NUMBER: _ClassVar[int]
    RUN_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    RETENTION_FIELD_NUMBER: _ClassVar[int]
    FAILED_RETENTION_FIELD_NUMBER: _ClassVar[int]
    RETRY_FOR_FIELD_NUMBER: _ClassVar[int]
    AT_MOST_ONCE_FIELD_NUMBER: _ClassVar[int]
    ON_FAILURE_FIELD_NUMBER: _ClassVar[int]
    max_attempts: int
    initial_backoff: _duration_pb2.Duration
    max_backoff: _duration_pb2.Duration
    multiplier: float
    jitter: float
    run_timeout: _duration_pb2.Duration
    retention: _duration_pb2.Duration
    failed_retention: _duration_pb2.Duration
    retry_for: _duration_pb2.Duration
    at_most_once: bool
    on_failure: str
    def __init__(self, max_attempts: _Optional[int] = ..., initial_backoff: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., max_backoff: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., multiplier: _Optional[float] = ..., jitter: _Optional[float] = ..., run_timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., retention: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., failed_retention: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., retry_for: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., at_most_once: bool = ..., on_failure: _Optional[str] = ...) -> None: ...

class Limit(_message.Message):
    __slots__ = ("running_max", "starts_max", "per")
    RUNNING_MAX_FIELD_NUMBER: _ClassVar[int]
    STARTS_MAX_FIELD_NUMBER: _ClassVar[int]
    PER_FIELD_NUMBER: _ClassVar[int]
    running_max: int
    starts_max: int
    per: _duration_pb2.Duration
    def __init__(self, running_max: _Optional[int] = ..., starts_max: _Optional[int] = ..., per: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class QueueFlow(_message.Message):
    __slots__ = ("all", "per_key", "ordered", "stop_after_failure")
    ALL_FIELD_NUMBER: _ClassVar[int]
    PER_KEY_FIELD_NUMBER: _ClassVar[int]
    ORDERED_FIELD_NUMBER: _ClassVar[int]
    STOP_AFTER_FAILURE_FIELD_NUMBER: _ClassVar[int]
    all: Limit
    per_key: Limit
    ordered: bool
    stop_after_failure: bool
    def __init__(self, all: _Optional[_Union[Limit, _Mapping]] = ..., per_key: _Optional[_Union[Limit, _Mapping]] = ..., ordered: bool = ..., stop_after_failure: bool = ...) -> None: ...

class Key(_message.Message):
    __slots__ = ("key", "scheduled", "waiting", "running", "oldest_waiting_since", "limit", "weight", "paused_until", "held")
    KEY_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    OLDEST_WAITING_SINCE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    PAUSED_UNTIL_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    key: str
    scheduled: int
    waiting: int
    running: int
    oldest_waiting_since: _timestamp_pb2.Timestamp
    limit: Limit
    weight: int
    paused_until: _timestamp_pb2.Timestamp
    held: _common_pb2.Held
    def __init__(self, key: _Optional[str] = ..., scheduled: _Optional[int] = ..., waiting: _Optional[int] = ..., running: _Optional[int] = ..., oldest_waiting_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., limit: _Optional[_Union[Limit, _Mapping]] = ..., weight: _Optional[int] = ..., paused_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., held: _Optional[_Union[_common_pb2.Held, _Mapping]] = ...) -> None: ...

class QueueTotals(_message.Message):
    __slots__ = ("submitted", "coalesced", "started", "succeeded", "failed_attempts", "failed", "retried", "cancelled", "expired", "leases_lost", "failed_evicted")
    SUBMITTED_FIELD_NUMBER: _ClassVar[int]
    COALESCED_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    FAILED_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    RETRIED_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    LEASES_LOST_FIELD_NUMBER: _ClassVar[int]
    FAILED_EVICTED_FIELD_NUMBER: _ClassVar[int]
    submitted: int
    coalesced: int
    started: int
    succeeded: int
    failed_attempts: int
    failed: int
    retried: int
    cancelled: int
    expired: int
    leases_lost: int
    failed_evicted: int
    def __init__(self, submitted: _Optional[int] = ..., coalesced: _Optional[int] = ..., started: _Optional[int] = ..., succeeded: _Optional[int] = ..., failed_attempts: _Optional[int] = ..., failed: _Optional[int] = ..., retried: _Optional[int] = ..., cancelled: _Optional[int] = ..., expired: _Optional[int] = ..., leases_lost: _Optional[int] = ..., failed_evicted: _Optional[int] = ...) -> None: ...

class ListQueuesRequest(_message.Message):
    __slots__ = ("namespace", "all_namespaces", "consistency", "min_revision", "page_size", "page_token")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    ALL_NAMESPACES_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    all_namespaces: bool
    consistency: _common_pb2.Consistency
    min_revision: str
    page_size: int
    page_token: str
    def __init__(self, namespace: _Optional[str] = ..., all_namespaces: bool = ..., consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListQueuesResponse(_message.Message):
    __slots__ = ("queues", "next_page_token")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedCompositeFieldContainer[Queue]
    next_page_token: str
    def __init__(self, queues: _Optional[_Iterable[_Union[Queue, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class GetQueueRequest(_message.Message):
    __slots__ = ("namespace", "function", "consistency", "min_revision")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    consistency: _common_pb2.Consistency
    min_revision: str
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ...) -> None: ...

class PauseQueueRequest(_message.Message):
    __slots__ = ("namespace", "function")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ...) -> None: ...

class PauseQueueResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class ResumeQueueRequest(_message.Message):
    __slots__ = ("namespace", "function")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ...) -> None: ...

class ResumeQueueResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class PauseAllQueuesRequest(_message.Message):
    __slots__ = ("namespace",)
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    def __init__(self, namespace: _Optional[str] = ...) -> None: ...

class PauseAllQueuesResponse(_message.Message):
    __slots__ = ("revision", "queues")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    revision: str
    queues: int
    def __init__(self, revision: _Optional[str] = ..., queues: _Optional[int] = ...) -> None: ...

class ResumeAllQueuesRequest(_message.Message):
    __slots__ = ("namespace",)
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    def __init__(self, namespace: _Optional[str] = ...) -> None: ...

class ResumeAllQueuesResponse(_message.Message):
    __slots__ = ("revision", "queues")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    revision: str
    queues: int
    def __init__(self, revision: _Optional[str] = ..., queues: _Optional[int] = ...) -> None: ...

class ResumeRestoredRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ResumeRestoredResponse(_message.Message):
    __slots__ = ("revision", "queues")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    revision: str
    queues: int
    def __init__(self, revision: _Optional[str] = ..., queues: _Optional[int] = ...) -> None: ...

class PurgeQueueRequest(_message.Message):
    __slots__ = ("namespace", "function", "states")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    states: _containers.RepeatedScalarFieldContainer[_common_pb2.JobState]
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., states: _Optional[_Iterable[_Union[_common_pb2.JobState, str]]] = ...) -> None: ...

class PurgeQueueResponse(_message.Message):
    __slots__ = ("revision", "jobs")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    revision: str
    jobs: int
    def __init__(self, revision: _Optional[str] = ..., jobs: _Optional[int] = ...) -> None: ...

class SetQueueLimitsRequest(_message.Message):
    __slots__ = ("namespace", "function", "jobs_max_high", "jobs_max_normal", "jobs_max_low")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    JOBS_MAX_HIGH_FIELD_NUMBER: _ClassVar[int]
    JOBS_MAX_NORMAL_FIELD_NUMBER: _ClassVar[int]
    JOBS_MAX_LOW_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    jobs_max_high: int
    jobs_max_normal: int
    jobs_max_low: int
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., jobs_max_high: _Optional[int] = ..., jobs_max_normal: _Optional[int] = ..., jobs_max_low: _Optional[int] = ...) -> None: ...

class SetQueueLimitsResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class SetQueueFlowRequest(_message.Message):
    __slots__ = ("namespace", "function", "flow")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    FLOW_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    flow: QueueFlow
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., flow: _Optional[_Union[QueueFlow, _Mapping]] = ...) -> None: ...

class SetQueueFlowResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class SetQueueDefaultsRequest(_message.Message):
    __slots__ = ("namespace", "function", "defaults", "clear")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    CLEAR_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    defaults: QueueDefaults
    clear: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., defaults: _Optional[_Union[QueueDefaults, _Mapping]] = ..., clear: _Optional[_Iterable[str]] = ...) -> None: ...

class SetQueueDefaultsResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class DeclareQueueDefaultsRequest(_message.Message):
    __slots__ = ("namespace", "function", "defaults")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    defaults: QueueDefaults
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., defaults: _Optional[_Union[QueueDefaults, _Mapping]] = ...) -> None: ...

class DeclareQueueDefaultsResponse(_message.Message):
    __slots__ = ("revision", "overridden")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    OVERRIDDEN_FIELD_NUMBER: _ClassVar[int]
    revision: str
    overridden: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, revision: _Optional[str] = ..., overridden: _Optional[_Iterable[str]] = ...) -> None: ...

class SetKeyLimitsRequest(_message.Message):
    __slots__ = ("namespace", "function", "key", "limit", "reset_limit", "weight", "pause")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    RESET_LIMIT_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    PAUSE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    key: str
    limit: Limit
    reset_limit: bool
    weight: int
    pause: _duration_pb2.Duration
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., key: _Optional[str] = ..., limit: _Optional[_Union[Limit, _Mapping]] = ..., reset_limit: bool = ..., weight: _Optional[int] = ..., pause: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class SetKeyLimitsResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class SharedLimit(_message.Message):
    __slots__ = ("name", "running_max", "starts_max", "cost_max", "per", "default_cost", "running", "starts", "cost", "paused_until")
    NAME_FIELD_NUMBER: _ClassVar[int]
    RUNNING_MAX_FIELD_NUMBER: _ClassVar[int]
    STARTS_MAX_FIELD_NUMBER: _ClassVar[int]
    COST_MAX_FIELD_NUMBER: _ClassVar[int]
    PER_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_COST_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    STARTS_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    PAUSED_UNTIL_FIELD_NUMBER: _ClassVar[int]
    name: str
    running_max: int
    starts_max: int
    cost_max: int
    per: _duration_pb2.Duration
    default_cost: int
    running: int
    starts: int
    cost: int
    paused_until: _timestamp_pb2.Timestamp
    def __init__(self, name: _Optional[str] = ..., running_max: _Optional[int] = ..., starts_max: _Optional[int] = ..., cost_max: _Optional[int] = ..., per: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., default_cost: _Optional[int] = ..., running: _Optional[int] = ..., starts: _Optional[int] = ..., cost: _Optional[int] = ..., paused_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class SetSharedLimitRequest(_message.Message):
    __slots__ = ("namespace", "name", "functions", "running_max", "starts_max", "cost_max", "per", "default_cost", "pause")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    RUNNING_MAX_FIELD_NUMBER: _ClassVar[int]
    STARTS_MAX_FIELD_NUMBER: _ClassVar[int]
    COST_MAX_FIELD_NUMBER: _ClassVar[int]
    PER_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_COST_FIELD_NUMBER: _ClassVar[int]
    PAUSE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    functions: _containers.RepeatedScalarFieldContainer[str]
    running_max: int
    starts_max: int
    cost_max: int
    per: _duration_pb2.Duration
    default_cost: int
    pause: _duration_pb2.Duration
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., functions: _Optional[_Iterable[str]] = ..., running_max: _Optional[int] = ..., starts_max: _Optional[int] = ..., cost_max: _Optional[int] = ..., per: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., default_cost: _Optional[int] = ..., pause: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class SetSharedLimitResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class DeleteSharedLimitRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class DeleteSharedLimitResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class QuotaAmounts(_message.Message):
    __slots__ = ("jobs", "bytes", "functions", "running")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    jobs: int
    bytes: int
    functions: int
    running: int
    def __init__(self, jobs: _Optional[int] = ..., bytes: _Optional[int] = ..., functions: _Optional[int] = ..., running: _Optional[int] = ...) -> None: ...

class SetQuotaRequest(_message.Message):
    __slots__ = ("namespace", "jobs", "bytes", "functions", "running")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    jobs: int
    bytes: int
    functions: int
    running: int
    def __init__(self, namespace: _Optional[str] = ..., jobs: _Optional[int] = ..., bytes: _Optional[int] = ..., functions: _Optional[int] = ..., running: _Optional[int] = ...) -> None: ...

class SetQuotaResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class ListNamespacesRequest(_message.Message):
    __slots__ = ("consistency", "min_revision", "page_token")
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    consistency: _common_pb2.Consistency
    min_revision: str
    page_token: str
    def __init__(self, consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListNamespacesResponse(_message.Message):
    __slots__ = ("namespaces", "next_page_token")
    NAMESPACES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    namespaces: _containers.RepeatedCompositeFieldContainer[NamespaceUse]
    next_page_token: str
    def __init__(self, namespaces: _Optional[_Iterable[_Union[NamespaceUse, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class NamespaceUse(_message.Message):
    __slots__ = ("name", "quota", "used")
    NAME_FIELD_NUMBER: _ClassVar[int]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    name: str
    quota: QuotaAmounts
    used: QuotaAmounts
    def __init__(self, name: _Optional[str] = ..., quota: _Optional[_Union[QuotaAmounts, _Mapping]] = ..., used: _Optional[_Union[QuotaAmounts, _Mapping]] = ...) -> None: ...

class ListWorkersRequest(_message.Message):
    __slots__ = ("namespace", "all_namespaces", "name", "page_token", "consistency", "min_revision")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    ALL_NAMESPACES_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    all_namespaces: bool
    name: str
    page_token: str
    consistency: _common_pb2.Consistency
    min_revision: str
    def __init__(self, namespace: _Optional[str] = ..., all_namespaces: bool = ..., name: _Optional[str] = ..., page_token: _Optional[str] = ..., consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ...) -> None: ...

class ListWorkersResponse(_message.Message):
    __slots__ = ("workers", "next_page_token")
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    workers: _containers.RepeatedCompositeFieldContainer[WorkerStatus]
    next_page_token: str
    def __init__(self, workers: _Optional[_Iterable[_Union[WorkerStatus, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class WorkerStatus(_message.Message):
    __slots__ = ("namespace", "name", "host", "state", "functions", "function_count", "slots", "running", "recent_failures", "drain", "drained_since", "resting")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_COUNT_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    RECENT_FAILURES_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    DRAINED_SINCE_FIELD_NUMBER: _ClassVar[int]
    RESTING_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    host: str
    state: WorkerState
    functions: _containers.RepeatedScalarFieldContainer[str]
    function_count: int
    slots: int
    running: int
    recent_failures: int
    drain: str
    drained_since: _timestamp_pb2.Timestamp
    resting: bool
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., host: _Optional[str] = ..., state: _Optional[_Union[WorkerState, str]] = ..., functions: _Optional[_Iterable[str]] = ..., function_count: _Optional[int] = ..., slots: _Optional[int] = ..., running: _Optional[int] = ..., recent_failures: _Optional[int] = ..., drain: _Optional[str] = ..., drained_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., resting: bool = ...) -> None: ...

class DrainWorkerRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class DrainWorkerResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class ResumeWorkerRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class ResumeWorkerResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class ListKeysRequest(_message.Message):
    __slots__ = ("namespace", "function", "key", "order", "page_size", "page_token", "consistency", "min_revision")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    key: str
    order: KeyOrder
    page_size: int
    page_token: str
    consistency: _common_pb2.Consistency
    min_revision: str
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., key: _Optional[str] = ..., order: _Optional[_Union[KeyOrder, str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ...) -> None: ...

class ListKeysResponse(_message.Message):
    __slots__ = ("keys", "next_page_token")
    KEYS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedCompositeFieldContainer[Key]
    next_page_token: str
    def __init__(self, keys: _Optional[_Iterable[_Union[Key, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class DropQueueRequest(_message.Message):
    __slots__ = ("namespace", "function")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ...) -> None: ...

class DropQueueResponse(_message.Message):
    __slots__ = ("revision", "jobs")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    revision: str
    jobs: int
    def __init__(self, revision: _Optional[str] = ..., jobs: _Optional[int] = ...) -> None: ...

class WatchQueuesRequest(_message.Message):
    __slots__ = ("namespace", "all_namespaces", "functions", "consistency", "min_revision")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    ALL_NAMESPACES_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    all_namespaces: bool
    functions: _containers.RepeatedScalarFieldContainer[str]
    consistency: _common_pb2.Consistency
    min_revision: str
    def __init__(self, namespace: _Optional[str] = ..., all_namespaces: bool = ..., functions: _Optional[_Iterable[str]] = ..., consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ...) -> None: ...

class QueuesUpdate(_message.Message):
    __slots__ = ("snapshot", "queues", "removed", "more")
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    snapshot: bool
    queues: _containers.RepeatedCompositeFieldContainer[Queue]
    removed: _containers.RepeatedCompositeFieldContainer[QueueName]
    more: bool
    def __init__(self, snapshot: bool = ..., queues: _Optional[_Iterable[_Union[Queue, _Mapping]]] = ..., removed: _Optional[_Iterable[_Union[QueueName, _Mapping]]] = ..., more: bool = ...) -> None: ...

class QueueName(_message.Message):
    __slots__ = ("namespace", "function")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ...) -> None: ...
