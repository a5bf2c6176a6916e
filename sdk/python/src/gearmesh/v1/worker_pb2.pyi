import datetime

from gearmesh.v1 import common_pb2 as _common_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.rpc import status_pb2 as _status_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class OutcomeKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OUTCOME_KIND_UNSPECIFIED: _ClassVar[OutcomeKind]
    OUTCOME_KIND_COMPLETE: _ClassVar[OutcomeKind]
    OUTCOME_KIND_FAIL: _ClassVar[OutcomeKind]
    OUTCOME_KIND_RELEASE: _ClassVar[OutcomeKind]
    OUTCOME_KIND_SNOOZE: _ClassVar[OutcomeKind]

class LeaseLostReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LEASE_LOST_REASON_UNSPECIFIED: _ClassVar[LeaseLostReason]
    LEASE_LOST_REASON_TIMEOUT: _ClassVar[LeaseLostReason]
    LEASE_LOST_REASON_CANCELLED: _ClassVar[LeaseLostReason]
    LEASE_LOST_REASON_DETACHED: _ClassVar[LeaseLostReason]
    LEASE_LOST_REASON_RELEASED: _ClassVar[LeaseLostReason]
    LEASE_LOST_REASON_UNACKNOWLEDGED: _ClassVar[LeaseLostReason]
    LEASE_LOST_REASON_DELETED: _ClassVar[LeaseLostReason]
OUTCOME_KIND_UNSPECIFIED: OutcomeKind
OUTCOME_KIND_COMPLETE: OutcomeKind
OUTCOME_KIND_FAIL: OutcomeKind
OUTCOME_KIND_RELEASE: OutcomeKind
OUTCOME_KIND_SNOOZE: OutcomeKind
LEASE_LOST_REASON_UNSPECIFIED: LeaseLostReason
LEASE_LOST_REASON_TIMEOUT: LeaseLostReason
LEASE_LOST_REASON_CANCELLED: LeaseLostReason
LEASE_LOST_REASON_DETACHED: LeaseLostReason
LEASE_LOST_REASON_RELEASED: LeaseLostReason
LEASE_LOST_REASON_UNACKNOWLEDGED: LeaseLostReason
LEASE_LOST_REASON_DELETED: LeaseLostReason

class WorkFrame(_message.Message):
    __slots__ = ("hello", "credit", "acks", "progress", "data", "outcomes", "functions_changed", "goodbye", "logs", "stuck_slots")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    ACKS_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_CHANGED_FIELD_NUMBER: _ClassVar[int]
    GOODBYE_FIELD_NUMBER: _ClassVar[int]
    LOGS_FIELD_NUMBER: _ClassVar[int]
    STUCK_SLOTS_FIELD_NUMBER: _ClassVar[int]
    hello: WorkerHello
    credit: int
    acks: _containers.RepeatedScalarFieldContainer[int]
    progress: _containers.RepeatedCompositeFieldContainer[LeaseProgress]
    data: _containers.RepeatedCompositeFieldContainer[LeaseData]
    outcomes: _containers.RepeatedCompositeFieldContainer[JobOutcome]
    functions_changed: FunctionsChanged
    goodbye: Goodbye
    logs: _containers.RepeatedCompositeFieldContainer[AppendLogRequest]
    stuck_slots: int
    def __init__(self, hello: _Optional[_Union[WorkerHello, _Mapping]] = ..., credit: _Optional[int] = ..., acks: _Optional[_Iterable[int]] = ..., progress: _Optional[_Iterable[_Union[LeaseProgress, _Mapping]]] = ..., data: _Optional[_Iterable[_Union[LeaseData, _Mapping]]] = ..., outcomes: _Optional[_Iterable[_Union[JobOutcome, _Mapping]]] = ..., functions_changed: _Optional[_Union[FunctionsChanged, _Mapping]] = ..., goodbye: _Optional[_Union[Goodbye, _Mapping]] = ..., logs: _Optional[_Iterable[_Union[AppendLogRequest, _Mapping]]] = ..., stuck_slots: _Optional[int] = ...) -> None: ...

class WorkerHello(_message.Message):
    __slots__ = ("namespace", "worker_name", "functions", "sdk_name", "sdk_version", "resume", "heartbeat_interval", "ephemeral", "host")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    WORKER_NAME_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    SDK_NAME_FIELD_NUMBER: _ClassVar[int]
    SDK_VERSION_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_INTERVAL_FIELD_NUMBER: _ClassVar[int]
    EPHEMERAL_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    worker_name: str
    functions: _containers.RepeatedCompositeFieldContainer[WorkerFunction]
    sdk_name: str
    sdk_version: str
    resume: ResumeSession
    heartbeat_interval: _duration_pb2.Duration
    ephemeral: bool
    host: str
    def __init__(self, namespace: _Optional[str] = ..., worker_name: _Optional[str] = ..., functions: _Optional[_Iterable[_Union[WorkerFunction, _Mapping]]] = ..., sdk_name: _Optional[str] = ..., sdk_version: _Optional[str] = ..., resume: _Optional[_Union[ResumeSession, _Mapping]] = ..., heartbeat_interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., ephemeral: bool = ..., host: _Optional[str] = ...) -> None: ...

class WorkerFunction(_message.Message):
    __slots__ = ("name", "concurrency", "run_timeout", "steps", "at_most_once", "policy")
    NAME_FIELD_NUMBER: _ClassVar[int]
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RUN_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    AT_MOST_ONCE_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    name: str
    concurrency: int
    run_timeout: _duration_pb2.Duration
    steps: bool
    at_most_once: bool
    policy: WorkerPolicy
    def __init__(self, name: _Optional[str] = ..., concurrency: _Optional[int] = ..., run_timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., steps: bool = ..., at_most_once: bool = ..., policy: _Optional[_Union[WorkerPolicy, _Mapping]] = ...) -> None: ...

class WorkerPolicy(_message.Message):
    __slots__ = ("retry", "run_timeout", "result_retention", "function", "on_failure")
    RETRY_FIELD_NUMBER: _ClassVar[int]
    RUN_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    RESULT_RETENTION_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    ON_FAILURE_FIELD_NUMBER: _ClassVar[int]
    retry: _common_pb2.RetryPolicy
    run_timeout: _duration_pb2.Duration
    result_retention: _duration_pb2.Duration
    function: str
    on_failure: str
    def __init__(self, retry: _Optional[_Union[_common_pb2.RetryPolicy, _Mapping]] = ..., run_timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., result_retention: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., function: _Optional[str] = ..., on_failure: _Optional[str] = ...) -> None: ...

class ResumeSession(_message.Message):
    __slots__ = ("session_id", "secret", "held_tokens")
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    HELD_TOKENS_FIELD_NUMBER: _ClassVar[int]
    session_id: int
    secret: bytes
    held_tokens: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, session_id: _Optional[int] = ..., secret: _Optional[bytes] = ..., held_tokens: _Optional[_Iterable[int]] = ...) -> None: ...

class LeaseProgress(_message.Message):
    __slots__ = ("lease_token", "progress")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    progress: _common_pb2.Progress
    def __init__(self, lease_token: _Optional[int] = ..., progress: _Optional[_Union[_common_pb2.Progress, _Mapping]] = ...) -> None: ...

class LeaseData(_message.Message):
    __slots__ = ("lease_token", "first", "chunks")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    CHUNKS_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    first: int
    chunks: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, lease_token: _Optional[int] = ..., first: _Optional[int] = ..., chunks: _Optional[_Iterable[bytes]] = ...) -> None: ...

class JobOutcome(_message.Message):
    __slots__ = ("lease_token", "job_id", "kind", "result", "result_content_type", "error", "retryable", "retry_after", "reason", "data_count", "result_blob", "pause_key", "cost", "pause_limit", "suspension")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    RESULT_CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DATA_COUNT_FIELD_NUMBER: _ClassVar[int]
    RESULT_BLOB_FIELD_NUMBER: _ClassVar[int]
    PAUSE_KEY_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    PAUSE_LIMIT_FIELD_NUMBER: _ClassVar[int]
    SUSPENSION_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    job_id: str
    kind: OutcomeKind
    result: bytes
    result_content_type: str
    error: _common_pb2.JobError
    retryable: bool
    retry_after: _duration_pb2.Duration
    reason: str
    data_count: int
    result_blob: _common_pb2.Blob
    pause_key: _duration_pb2.Duration
    cost: int
    pause_limit: _duration_pb2.Duration
    suspension: Suspension
    def __init__(self, lease_token: _Optional[int] = ..., job_id: _Optional[str] = ..., kind: _Optional[_Union[OutcomeKind, str]] = ..., result: _Optional[bytes] = ..., result_content_type: _Optional[str] = ..., error: _Optional[_Union[_common_pb2.JobError, _Mapping]] = ..., retryable: bool = ..., retry_after: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., reason: _Optional[str] = ..., data_count: _Optional[int] = ..., result_blob: _Optional[_Union[_common_pb2.Blob, _Mapping]] = ..., pause_key: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., cost: _Optional[int] = ..., pause_limit: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., suspension: _Optional[_Union[Suspension, _Mapping]] = ...) -> None: ...

class FunctionsChanged(_message.Message):
    __slots__ = ("functions",)
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    functions: _containers.RepeatedCompositeFieldContainer[WorkerFunction]
    def __init__(self, functions: _Optional[_Iterable[_Union[WorkerFunction, _Mapping]]] = ...) -> None: ...

class Goodbye(_message.Message):
    __slots__ = ("reason",)
    REASON_FIELD_NUMBER: _ClassVar[int]
    reason: str
    def __init__(self, reason: _Optional[str] = ...) -> None: ...

class ServeFrame(_message.Message):
    __slots__ = ("welcome", "assignments", "outcome_results", "leases_lost", "cancels", "drain", "redirect")
    WELCOME_FIELD_NUMBER: _ClassVar[int]
    ASSIGNMENTS_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_RESULTS_FIELD_NUMBER: _ClassVar[int]
    LEASES_LOST_FIELD_NUMBER: _ClassVar[int]
    CANCELS_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    REDIRECT_FIELD_NUMBER: _ClassVar[int]
    welcome: Welcome
    assignments: _containers.RepeatedCompositeFieldContainer[Assignment]
    outcome_results: _containers.RepeatedCompositeFieldContainer[OutcomeResult]
    leases_lost: _containers.RepeatedCompositeFieldContainer[LeaseLost]
    cancels: _containers.RepeatedCompositeFieldContainer[CancelRequest]
    drain: Drain
    redirect: Redirect
    def __init__(self, welcome: _Optional[_Union[Welcome, _Mapping]] = ..., assignments: _Optional[_Iterable[_Union[Assignment, _Mapping]]] = ..., outcome_results: _Optional[_Iterable[_Union[OutcomeResult, _Mapping]]] = ..., leases_lost: _Optional[_Iterable[_Union[LeaseLost, _Mapping]]] = ..., cancels: _Optional[_Iterable[_Union[CancelRequest, _Mapping]]] = ..., drain: _Optional[_Union[Drain, _Mapping]] = ..., redirect: _Optional[_Union[Redirect, _Mapping]] = ...) -> None: ...

class Welcome(_message.Message):
    __slots__ = ("session_id", "secret", "node", "cluster", "heartbeat_interval", "session_grace", "limits", "server_time")
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_INTERVAL_FIELD_NUMBER: _ClassVar[int]
    SESSION_GRACE_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    SERVER_TIME_FIELD_NUMBER: _ClassVar[int]
    session_id: int
    secret: bytes
    node: str
    cluster: str
    heartbeat_interval: _duration_pb2.Duration
    session_grace: _duration_pb2.Duration
    limits: WorkerLimits
    server_time: _timestamp_pb2.Timestamp
    def __init__(self, session_id: _Optional[int] = ..., secret: _Optional[bytes] = ..., node: _Optional[str] = ..., cluster: _Optional[str] = ..., heartbeat_interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., session_grace: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., limits: _Optional[_Union[WorkerLimits, _Mapping]] = ..., server_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class WorkerLimits(_message.Message):
    __slots__ = ("payload_bytes_max", "credits_max", "functions_max", "frame_bytes_max", "blob_bytes_max", "journal_bytes_max")
    PAYLOAD_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    CREDITS_MAX_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_MAX_FIELD_NUMBER: _ClassVar[int]
    FRAME_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    BLOB_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    JOURNAL_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    payload_bytes_max: int
    credits_max: int
    functions_max: int
    frame_bytes_max: int
    blob_bytes_max: int
    journal_bytes_max: int
    def __init__(self, payload_bytes_max: _Optional[int] = ..., credits_max: _Optional[int] = ..., functions_max: _Optional[int] = ..., frame_bytes_max: _Optional[int] = ..., blob_bytes_max: _Optional[int] = ..., journal_bytes_max: _Optional[int] = ...) -> None: ...

class Assignment(_message.Message):
    __slots__ = ("lease_token", "job_id", "namespace", "function", "payload", "content_type", "metadata", "attempt", "max_attempts", "deadline", "traceparent", "priority", "created_at", "unique_key", "payload_blob", "key", "nominal_at", "schedule_id", "checkpoint", "snoozes", "group_id", "journal", "lease", "unset_options", "may_repeat")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_BLOB_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    NOMINAL_AT_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    SNOOZES_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    JOURNAL_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    UNSET_OPTIONS_FIELD_NUMBER: _ClassVar[int]
    MAY_REPEAT_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    job_id: str
    namespace: str
    function: str
    payload: bytes
    content_type: str
    metadata: _containers.ScalarMap[str, str]
    attempt: int
    max_attempts: int
    deadline: _timestamp_pb2.Timestamp
    traceparent: str
    priority: _common_pb2.Priority
    created_at: _timestamp_pb2.Timestamp
    unique_key: str
    payload_blob: _common_pb2.Blob
    key: str
    nominal_at: _timestamp_pb2.Timestamp
    schedule_id: str
    checkpoint: _common_pb2.Checkpoint
    snoozes: int
    group_id: str
    journal: _common_pb2.Journal
    lease: LeaseStatus
    unset_options: int
    may_repeat: bool
    def __init__(self, lease_token: _Optional[int] = ..., job_id: _Optional[str] = ..., namespace: _Optional[str] = ..., function: _Optional[str] = ..., payload: _Optional[bytes] = ..., content_type: _Optional[str] = ..., metadata: _Optional[_Mapping[str, str]] = ..., attempt: _Optional[int] = ..., max_attempts: _Optional[int] = ..., deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., traceparent: _Optional[str] = ..., priority: _Optional[_Union[_common_pb2.Priority, str]] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., unique_key: _Optional[str] = ..., payload_blob: _Optional[_Union[_common_pb2.Blob, _Mapping]] = ..., key: _Optional[str] = ..., nominal_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., schedule_id: _Optional[str] = ..., checkpoint: _Optional[_Union[_common_pb2.Checkpoint, _Mapping]] = ..., snoozes: _Optional[int] = ..., group_id: _Optional[str] = ..., journal: _Optional[_Union[_common_pb2.Journal, _Mapping]] = ..., lease: _Optional[_Union[LeaseStatus, _Mapping]] = ..., unset_options: _Optional[int] = ..., may_repeat: bool = ...) -> None: ...

class LeaseStatus(_message.Message):
    __slots__ = ("cancel_requested", "deadline", "remaining")
    CANCEL_REQUESTED_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    cancel_requested: bool
    deadline: _timestamp_pb2.Timestamp
    remaining: _duration_pb2.Duration
    def __init__(self, cancel_requested: bool = ..., deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., remaining: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ListInputsRequest(_message.Message):
    __slots__ = ("lease_token", "page_token", "step", "calls")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    page_token: str
    step: str
    calls: Suspension
    def __init__(self, lease_token: _Optional[int] = ..., page_token: _Optional[str] = ..., step: _Optional[str] = ..., calls: _Optional[_Union[Suspension, _Mapping]] = ...) -> None: ...

class ListInputsResponse(_message.Message):
    __slots__ = ("inputs", "next_page_token")
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    inputs: _containers.RepeatedCompositeFieldContainer[Input]
    next_page_token: str
    def __init__(self, inputs: _Optional[_Iterable[_Union[Input, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class Input(_message.Message):
    __slots__ = ("job_id", "function", "state", "metadata", "group_id", "result", "result_content_type", "result_blob", "error")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    RESULT_CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    RESULT_BLOB_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    function: str
    state: _common_pb2.JobState
    metadata: _containers.ScalarMap[str, str]
    group_id: str
    result: bytes
    result_content_type: str
    result_blob: _common_pb2.Blob
    error: _common_pb2.JobError
    def __init__(self, job_id: _Optional[str] = ..., function: _Optional[str] = ..., state: _Optional[_Union[_common_pb2.JobState, str]] = ..., metadata: _Optional[_Mapping[str, str]] = ..., group_id: _Optional[str] = ..., result: _Optional[bytes] = ..., result_content_type: _Optional[str] = ..., result_blob: _Optional[_Union[_common_pb2.Blob, _Mapping]] = ..., error: _Optional[_Union[_common_pb2.JobError, _Mapping]] = ...) -> None: ...

class OutcomeResult(_message.Message):
    __slots__ = ("lease_token", "revision", "error", "job_ended")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    JOB_ENDED_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    revision: str
    error: _status_pb2.Status
    job_ended: bool
    def __init__(self, lease_token: _Optional[int] = ..., revision: _Optional[str] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., job_ended: bool = ...) -> None: ...

class LeaseLost(_message.Message):
    __slots__ = ("lease_token", "reason")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    reason: LeaseLostReason
    def __init__(self, lease_token: _Optional[int] = ..., reason: _Optional[_Union[LeaseLostReason, str]] = ...) -> None: ...

class CancelRequest(_message.Message):
    __slots__ = ("lease_token", "reason", "grace")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    GRACE_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    reason: str
    grace: _duration_pb2.Duration
    def __init__(self, lease_token: _Optional[int] = ..., reason: _Optional[str] = ..., grace: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class Drain(_message.Message):
    __slots__ = ("reason",)
    REASON_FIELD_NUMBER: _ClassVar[int]
    reason: str
    def __init__(self, reason: _Optional[str] = ...) -> None: ...

class Redirect(_message.Message):
    __slots__ = ("endpoints", "reason")
    ENDPOINTS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    endpoints: _containers.RepeatedScalarFieldContainer[str]
    reason: str
    def __init__(self, endpoints: _Optional[_Iterable[str]] = ..., reason: _Optional[str] = ...) -> None: ...

class LeaseJobsRequest(_message.Message):
    __slots__ = ("namespace", "worker_name", "functions", "max_jobs", "wait", "lease_duration", "request_id", "max_bytes", "steps", "at_most_once", "policies", "host")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    WORKER_NAME_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    MAX_JOBS_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    AT_MOST_ONCE_FIELD_NUMBER: _ClassVar[int]
    POLICIES_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    worker_name: str
    functions: _containers.RepeatedScalarFieldContainer[str]
    max_jobs: int
    wait: _duration_pb2.Duration
    lease_duration: _duration_pb2.Duration
    request_id: str
    max_bytes: int
    steps: bool
    at_most_once: _containers.RepeatedScalarFieldContainer[str]
    policies: _containers.RepeatedCompositeFieldContainer[WorkerPolicy]
    host: str
    def __init__(self, namespace: _Optional[str] = ..., worker_name: _Optional[str] = ..., functions: _Optional[_Iterable[str]] = ..., max_jobs: _Optional[int] = ..., wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., lease_duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., request_id: _Optional[str] = ..., max_bytes: _Optional[int] = ..., steps: bool = ..., at_most_once: _Optional[_Iterable[str]] = ..., policies: _Optional[_Iterable[_Union[WorkerPolicy, _Mapping]]] = ..., host: _Optional[str] = ...) -> None: ...

class LeaseJobsResponse(_message.Message):
    __slots__ = ("assignments", "server_time", "revision")
    ASSIGNMENTS_FIELD_NUMBER: _ClassVar[int]
    SERVER_TIME_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    assignments: _containers.RepeatedCompositeFieldContainer[Assignment]
    server_time: _timestamp_pb2.Timestamp
    revision: str
    def __init__(self, assignments: _Optional[_Iterable[_Union[Assignment, _Mapping]]] = ..., server_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., revision: _Optional[str] = ...) -> None: ...

class ExtendLeasesRequest(_message.Message):
    __slots__ = ("lease_tokens", "lease_duration")
    LEASE_TOKENS_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    lease_tokens: _containers.RepeatedScalarFieldContainer[int]
    lease_duration: _duration_pb2.Duration
    def __init__(self, lease_tokens: _Optional[_Iterable[int]] = ..., lease_duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ExtendLeasesResponse(_message.Message):
    __slots__ = ("extensions", "revision")
    EXTENSIONS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    extensions: _containers.RepeatedCompositeFieldContainer[LeaseExtension]
    revision: str
    def __init__(self, extensions: _Optional[_Iterable[_Union[LeaseExtension, _Mapping]]] = ..., revision: _Optional[str] = ...) -> None: ...

class LeaseExtension(_message.Message):
    __slots__ = ("lease_token", "deadline", "error", "lease")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    deadline: _timestamp_pb2.Timestamp
    error: _status_pb2.Status
    lease: LeaseStatus
    def __init__(self, lease_token: _Optional[int] = ..., deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., lease: _Optional[_Union[LeaseStatus, _Mapping]] = ...) -> None: ...

class CompleteJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "lease_token", "result", "result_content_type", "data_count", "result_blob", "cost", "next")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    RESULT_CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    DATA_COUNT_FIELD_NUMBER: _ClassVar[int]
    RESULT_BLOB_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    lease_token: int
    result: bytes
    result_content_type: str
    data_count: int
    result_blob: _common_pb2.Blob
    cost: int
    next: LeaseJobsRequest
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., lease_token: _Optional[int] = ..., result: _Optional[bytes] = ..., result_content_type: _Optional[str] = ..., data_count: _Optional[int] = ..., result_blob: _Optional[_Union[_common_pb2.Blob, _Mapping]] = ..., cost: _Optional[int] = ..., next: _Optional[_Union[LeaseJobsRequest, _Mapping]] = ...) -> None: ...

class CompleteJobResponse(_message.Message):
    __slots__ = ("revision", "next")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    revision: str
    next: LeaseJobsResponse
    def __init__(self, revision: _Optional[str] = ..., next: _Optional[_Union[LeaseJobsResponse, _Mapping]] = ...) -> None: ...

class FailJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "lease_token", "error", "retryable", "retry_after", "data_count", "pause_key", "cost", "pause_limit", "next")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_FIELD_NUMBER: _ClassVar[int]
    DATA_COUNT_FIELD_NUMBER: _ClassVar[int]
    PAUSE_KEY_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    PAUSE_LIMIT_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    lease_token: int
    error: _common_pb2.JobError
    retryable: bool
    retry_after: _duration_pb2.Duration
    data_count: int
    pause_key: _duration_pb2.Duration
    cost: int
    pause_limit: _duration_pb2.Duration
    next: LeaseJobsRequest
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., lease_token: _Optional[int] = ..., error: _Optional[_Union[_common_pb2.JobError, _Mapping]] = ..., retryable: bool = ..., retry_after: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., data_count: _Optional[int] = ..., pause_key: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., cost: _Optional[int] = ..., pause_limit: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., next: _Optional[_Union[LeaseJobsRequest, _Mapping]] = ...) -> None: ...

class FailJobResponse(_message.Message):
    __slots__ = ("revision", "next")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    revision: str
    next: LeaseJobsResponse
    def __init__(self, revision: _Optional[str] = ..., next: _Optional[_Union[LeaseJobsResponse, _Mapping]] = ...) -> None: ...

class ReleaseJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "lease_token", "reason")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    lease_token: int
    reason: str
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., lease_token: _Optional[int] = ..., reason: _Optional[str] = ...) -> None: ...

class ReleaseJobResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class SnoozeJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "lease_token", "delay", "pause_key", "cost", "pause_limit", "suspension", "next")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    DELAY_FIELD_NUMBER: _ClassVar[int]
    PAUSE_KEY_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    PAUSE_LIMIT_FIELD_NUMBER: _ClassVar[int]
    SUSPENSION_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    lease_token: int
    delay: _duration_pb2.Duration
    pause_key: _duration_pb2.Duration
    cost: int
    pause_limit: _duration_pb2.Duration
    suspension: Suspension
    next: LeaseJobsRequest
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., lease_token: _Optional[int] = ..., delay: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., pause_key: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., cost: _Optional[int] = ..., pause_limit: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., suspension: _Optional[_Union[Suspension, _Mapping]] = ..., next: _Optional[_Union[LeaseJobsRequest, _Mapping]] = ...) -> None: ...

class SnoozeJobResponse(_message.Message):
    __slots__ = ("revision", "next")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    revision: str
    next: LeaseJobsResponse
    def __init__(self, revision: _Optional[str] = ..., next: _Optional[_Union[LeaseJobsResponse, _Mapping]] = ...) -> None: ...

class ReportOutcomesRequest(_message.Message):
    __slots__ = ("namespace", "outcomes", "next")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    outcomes: _containers.RepeatedCompositeFieldContainer[JobOutcome]
    next: LeaseJobsRequest
    def __init__(self, namespace: _Optional[str] = ..., outcomes: _Optional[_Iterable[_Union[JobOutcome, _Mapping]]] = ..., next: _Optional[_Union[LeaseJobsRequest, _Mapping]] = ...) -> None: ...

class ReportOutcomesResponse(_message.Message):
    __slots__ = ("results", "next")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[OutcomeResult]
    next: LeaseJobsResponse
    def __init__(self, results: _Optional[_Iterable[_Union[OutcomeResult, _Mapping]]] = ..., next: _Optional[_Union[LeaseJobsResponse, _Mapping]] = ...) -> None: ...

class SaveCheckpointRequest(_message.Message):
    __slots__ = ("lease_token", "checkpoint", "number")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    checkpoint: _common_pb2.Checkpoint
    number: int
    def __init__(self, lease_token: _Optional[int] = ..., checkpoint: _Optional[_Union[_common_pb2.Checkpoint, _Mapping]] = ..., number: _Optional[int] = ...) -> None: ...

class SaveCheckpointResponse(_message.Message):
    __slots__ = ("revision", "lease")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    revision: str
    lease: LeaseStatus
    def __init__(self, revision: _Optional[str] = ..., lease: _Optional[_Union[LeaseStatus, _Mapping]] = ...) -> None: ...

class AppendLogRequest(_message.Message):
    __slots__ = ("lease_token", "text", "offset")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    text: str
    offset: int
    def __init__(self, lease_token: _Optional[int] = ..., text: _Optional[str] = ..., offset: _Optional[int] = ...) -> None: ...

class AppendLogResponse(_message.Message):
    __slots__ = ("revision", "lease")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    revision: str
    lease: LeaseStatus
    def __init__(self, revision: _Optional[str] = ..., lease: _Optional[_Union[LeaseStatus, _Mapping]] = ...) -> None: ...

class ReportProgressRequest(_message.Message):
    __slots__ = ("lease_token", "progress")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    progress: _common_pb2.Progress
    def __init__(self, lease_token: _Optional[int] = ..., progress: _Optional[_Union[_common_pb2.Progress, _Mapping]] = ...) -> None: ...

class ReportProgressResponse(_message.Message):
    __slots__ = ("lease",)
    LEASE_FIELD_NUMBER: _ClassVar[int]
    lease: LeaseStatus
    def __init__(self, lease: _Optional[_Union[LeaseStatus, _Mapping]] = ...) -> None: ...

class SendDataRequest(_message.Message):
    __slots__ = ("lease_token", "first", "chunks")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    CHUNKS_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    first: int
    chunks: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, lease_token: _Optional[int] = ..., first: _Optional[int] = ..., chunks: _Optional[_Iterable[bytes]] = ...) -> None: ...

class SendDataResponse(_message.Message):
    __slots__ = ("lease",)
    LEASE_FIELD_NUMBER: _ClassVar[int]
    lease: LeaseStatus
    def __init__(self, lease: _Optional[_Union[LeaseStatus, _Mapping]] = ...) -> None: ...

class Suspension(_message.Message):
    __slots__ = ("steps",)
    STEPS_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, steps: _Optional[_Iterable[str]] = ...) -> None: ...

class RecordStepsRequest(_message.Message):
    __slots__ = ("steps",)
    STEPS_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedCompositeFieldContainer[StepRecord]
    def __init__(self, steps: _Optional[_Iterable[_Union[StepRecord, _Mapping]]] = ...) -> None: ...

class StepRecord(_message.Message):
    __slots__ = ("lease_token", "kind", "name", "value", "duration", "signals", "error_code", "error_message", "round", "timeout", "order", "cleans_up", "awaited", "restart", "lost")
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    ROUND_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    CLEANS_UP_FIELD_NUMBER: _ClassVar[int]
    AWAITED_FIELD_NUMBER: _ClassVar[int]
    RESTART_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    lease_token: int
    kind: _common_pb2.EntryKind
    name: str
    value: bytes
    duration: _duration_pb2.Duration
    signals: _containers.RepeatedScalarFieldContainer[str]
    error_code: str
    error_message: str
    round: int
    timeout: _duration_pb2.Duration
    order: bytes
    cleans_up: bool
    awaited: Suspension
    restart: Restart
    lost: Suspension
    def __init__(self, lease_token: _Optional[int] = ..., kind: _Optional[_Union[_common_pb2.EntryKind, str]] = ..., name: _Optional[str] = ..., value: _Optional[bytes] = ..., duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., signals: _Optional[_Iterable[str]] = ..., error_code: _Optional[str] = ..., error_message: _Optional[str] = ..., round: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., order: _Optional[bytes] = ..., cleans_up: bool = ..., awaited: _Optional[_Union[Suspension, _Mapping]] = ..., restart: _Optional[_Union[Restart, _Mapping]] = ..., lost: _Optional[_Union[Suspension, _Mapping]] = ...) -> None: ...

class Restart(_message.Message):
    __slots__ = ("payload", "content_type")
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    payload: bytes
    content_type: str
    def __init__(self, payload: _Optional[bytes] = ..., content_type: _Optional[str] = ...) -> None: ...

class RecordStepsResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[StepResult]
    def __init__(self, results: _Optional[_Iterable[_Union[StepResult, _Mapping]]] = ...) -> None: ...

class StepResult(_message.Message):
    __slots__ = ("entry", "error", "room", "position", "ended", "lease", "withdrawn", "may_wait")
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    ROOM_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    WITHDRAWN_FIELD_NUMBER: _ClassVar[int]
    MAY_WAIT_FIELD_NUMBER: _ClassVar[int]
    entry: _common_pb2.JournalEntry
    error: _status_pb2.Status
    room: _common_pb2.JournalRoom
    position: int
    ended: _common_pb2.Journal
    lease: LeaseStatus
    withdrawn: bool
    may_wait: bool
    def __init__(self, entry: _Optional[_Union[_common_pb2.JournalEntry, _Mapping]] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., room: _Optional[_Union[_common_pb2.JournalRoom, _Mapping]] = ..., position: _Optional[int] = ..., ended: _Optional[_Union[_common_pb2.Journal, _Mapping]] = ..., lease: _Optional[_Union[LeaseStatus, _Mapping]] = ..., withdrawn: bool = ..., may_wait: bool = ...) -> None: ...
