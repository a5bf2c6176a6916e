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

class UniqueScope(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    UNIQUE_SCOPE_UNSPECIFIED: _ClassVar[UniqueScope]
    UNIQUE_SCOPE_LIVE: _ClassVar[UniqueScope]
    UNIQUE_SCOPE_WAITING: _ClassVar[UniqueScope]

class Disposition(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DISPOSITION_UNSPECIFIED: _ClassVar[Disposition]
    DISPOSITION_CREATED: _ClassVar[Disposition]
    DISPOSITION_SAME_ID: _ClassVar[Disposition]
    DISPOSITION_COALESCED: _ClassVar[Disposition]
    DISPOSITION_REPLACED: _ClassVar[Disposition]

class JobEventKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    JOB_EVENT_KIND_UNSPECIFIED: _ClassVar[JobEventKind]
    JOB_EVENT_KIND_ACCEPTED: _ClassVar[JobEventKind]
    JOB_EVENT_KIND_QUEUED: _ClassVar[JobEventKind]
    JOB_EVENT_KIND_STARTED: _ClassVar[JobEventKind]
    JOB_EVENT_KIND_PROGRESS: _ClassVar[JobEventKind]
    JOB_EVENT_KIND_DATA: _ClassVar[JobEventKind]
    JOB_EVENT_KIND_DATA_GAP: _ClassVar[JobEventKind]
    JOB_EVENT_KIND_ATTEMPT_FAILED: _ClassVar[JobEventKind]
    JOB_EVENT_KIND_CANCELLING: _ClassVar[JobEventKind]
    JOB_EVENT_KIND_ENDED: _ClassVar[JobEventKind]

class JobOrder(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    JOB_ORDER_UNSPECIFIED: _ClassVar[JobOrder]
    JOB_ORDER_OLDEST_FIRST: _ClassVar[JobOrder]
    JOB_ORDER_NEWEST_FIRST: _ClassVar[JobOrder]

class JobAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    JOB_ACTION_UNSPECIFIED: _ClassVar[JobAction]
    JOB_ACTION_CANCEL: _ClassVar[JobAction]
    JOB_ACTION_RETRY: _ClassVar[JobAction]
    JOB_ACTION_DELETE: _ClassVar[JobAction]
    JOB_ACTION_ACKNOWLEDGE: _ClassVar[JobAction]
    JOB_ACTION_MOVE: _ClassVar[JobAction]
UNIQUE_SCOPE_UNSPECIFIED: UniqueScope
UNIQUE_SCOPE_LIVE: UniqueScope
UNIQUE_SCOPE_WAITING: UniqueScope
DISPOSITION_UNSPECIFIED: Disposition
DISPOSITION_CREATED: Disposition
DISPOSITION_SAME_ID: Disposition
DISPOSITION_COALESCED: Disposition
DISPOSITION_REPLACED: Disposition
JOB_EVENT_KIND_UNSPECIFIED: JobEventKind
JOB_EVENT_KIND_ACCEPTED: JobEventKind
JOB_EVENT_KIND_QUEUED: JobEventKind
JOB_EVENT_KIND_STARTED: JobEventKind
JOB_EVENT_KIND_PROGRESS: JobEventKind
JOB_EVENT_KIND_DATA: JobEventKind
JOB_EVENT_KIND_DATA_GAP: JobEventKind
JOB_EVENT_KIND_ATTEMPT_FAILED: JobEventKind
JOB_EVENT_KIND_CANCELLING: JobEventKind
JOB_EVENT_KIND_ENDED: JobEventKind
JOB_ORDER_UNSPECIFIED: JobOrder
JOB_ORDER_OLDEST_FIRST: JobOrder
JOB_ORDER_NEWEST_FIRST: JobOrder
JOB_ACTION_UNSPECIFIED: JobAction
JOB_ACTION_CANCEL: JobAction
JOB_ACTION_RETRY: JobAction
JOB_ACTION_DELETE: JobAction
JOB_ACTION_ACKNOWLEDGE: JobAction
JOB_ACTION_MOVE: JobAction

class JobSpec(_message.Message):
    __slots__ = ("id", "function", "payload", "content_type", "metadata", "priority", "run_at", "delay", "unique_key", "retry", "run_timeout", "start_deadline", "result_retention", "traceparent", "payload_blob", "key", "after", "group_id", "unique")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    RUN_AT_FIELD_NUMBER: _ClassVar[int]
    DELAY_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    RUN_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    START_DEADLINE_FIELD_NUMBER: _ClassVar[int]
    RESULT_RETENTION_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_BLOB_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_FIELD_NUMBER: _ClassVar[int]
    id: str
    function: str
    payload: bytes
    content_type: str
    metadata: _containers.ScalarMap[str, str]
    priority: _common_pb2.Priority
    run_at: _timestamp_pb2.Timestamp
    delay: _duration_pb2.Duration
    unique_key: str
    retry: _common_pb2.RetryPolicy
    run_timeout: _duration_pb2.Duration
    start_deadline: _timestamp_pb2.Timestamp
    result_retention: _duration_pb2.Duration
    traceparent: str
    payload_blob: _common_pb2.Blob
    key: str
    after: _containers.RepeatedCompositeFieldContainer[_common_pb2.After]
    group_id: str
    unique: Unique
    def __init__(self, id: _Optional[str] = ..., function: _Optional[str] = ..., payload: _Optional[bytes] = ..., content_type: _Optional[str] = ..., metadata: _Optional[_Mapping[str, str]] = ..., priority: _Optional[_Union[_common_pb2.Priority, str]] = ..., run_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., delay: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., unique_key: _Optional[str] = ..., retry: _Optional[_Union[_common_pb2.RetryPolicy, _Mapping]] = ..., run_timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., start_deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., result_retention: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., traceparent: _Optional[str] = ..., payload_blob: _Optional[_Union[_common_pb2.Blob, _Mapping]] = ..., key: _Optional[str] = ..., after: _Optional[_Iterable[_Union[_common_pb2.After, _Mapping]]] = ..., group_id: _Optional[str] = ..., unique: _Optional[_Union[Unique, _Mapping]] = ...) -> None: ...

class Unique(_message.Message):
    __slots__ = ("scope", "replace", "max_delay", "window", "from_end")
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    MAX_DELAY_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    FROM_END_FIELD_NUMBER: _ClassVar[int]
    scope: UniqueScope
    replace: bool
    max_delay: _duration_pb2.Duration
    window: _duration_pb2.Duration
    from_end: bool
    def __init__(self, scope: _Optional[_Union[UniqueScope, str]] = ..., replace: bool = ..., max_delay: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., window: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., from_end: bool = ...) -> None: ...

class SubmitJobRequest(_message.Message):
    __slots__ = ("namespace", "job")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job: JobSpec
    def __init__(self, namespace: _Optional[str] = ..., job: _Optional[_Union[JobSpec, _Mapping]] = ...) -> None: ...

class SubmitResult(_message.Message):
    __slots__ = ("job_id", "disposition", "state", "revision", "server_time", "error")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    DISPOSITION_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SERVER_TIME_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    disposition: Disposition
    state: _common_pb2.JobState
    revision: str
    server_time: _timestamp_pb2.Timestamp
    error: _status_pb2.Status
    def __init__(self, job_id: _Optional[str] = ..., disposition: _Optional[_Union[Disposition, str]] = ..., state: _Optional[_Union[_common_pb2.JobState, str]] = ..., revision: _Optional[str] = ..., server_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ...) -> None: ...

class SubmitJobsRequest(_message.Message):
    __slots__ = ("namespace", "jobs", "all_or_nothing")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    ALL_OR_NOTHING_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    jobs: _containers.RepeatedCompositeFieldContainer[JobSpec]
    all_or_nothing: bool
    def __init__(self, namespace: _Optional[str] = ..., jobs: _Optional[_Iterable[_Union[JobSpec, _Mapping]]] = ..., all_or_nothing: bool = ...) -> None: ...

class SubmitJobsResponse(_message.Message):
    __slots__ = ("results", "server_time")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    SERVER_TIME_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[SubmitResult]
    server_time: _timestamp_pb2.Timestamp
    def __init__(self, results: _Optional[_Iterable[_Union[SubmitResult, _Mapping]]] = ..., server_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class ImportJobsRequest(_message.Message):
    __slots__ = ("namespace", "import_id", "position", "jobs", "total", "remember")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    IMPORT_ID_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    REMEMBER_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    import_id: str
    position: int
    jobs: _containers.RepeatedCompositeFieldContainer[JobSpec]
    total: int
    remember: _duration_pb2.Duration
    def __init__(self, namespace: _Optional[str] = ..., import_id: _Optional[str] = ..., position: _Optional[int] = ..., jobs: _Optional[_Iterable[_Union[JobSpec, _Mapping]]] = ..., total: _Optional[int] = ..., remember: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ImportJobsResponse(_message.Message):
    __slots__ = ("created", "payload_bytes_max", "blob_bytes_max")
    CREATED_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    BLOB_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    created: int
    payload_bytes_max: int
    blob_bytes_max: int
    def __init__(self, created: _Optional[int] = ..., payload_bytes_max: _Optional[int] = ..., blob_bytes_max: _Optional[int] = ...) -> None: ...

class SubmitFrame(_message.Message):
    __slots__ = ("frame_id", "namespace", "jobs", "all_or_nothing", "keep_order", "follow", "unfollow")
    FRAME_ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    ALL_OR_NOTHING_FIELD_NUMBER: _ClassVar[int]
    KEEP_ORDER_FIELD_NUMBER: _ClassVar[int]
    FOLLOW_FIELD_NUMBER: _ClassVar[int]
    UNFOLLOW_FIELD_NUMBER: _ClassVar[int]
    frame_id: int
    namespace: str
    jobs: _containers.RepeatedCompositeFieldContainer[JobSpec]
    all_or_nothing: bool
    keep_order: bool
    follow: _containers.RepeatedScalarFieldContainer[int]
    unfollow: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, frame_id: _Optional[int] = ..., namespace: _Optional[str] = ..., jobs: _Optional[_Iterable[_Union[JobSpec, _Mapping]]] = ..., all_or_nothing: bool = ..., keep_order: bool = ..., follow: _Optional[_Iterable[int]] = ..., unfollow: _Optional[_Iterable[int]] = ...) -> None: ...

class SubmitFrameResult(_message.Message):
    __slots__ = ("frame_id", "results", "server_time", "error", "payload_bytes_max", "events")
    FRAME_ID_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    SERVER_TIME_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    frame_id: int
    results: _containers.RepeatedCompositeFieldContainer[SubmitResult]
    server_time: _timestamp_pb2.Timestamp
    error: _status_pb2.Status
    payload_bytes_max: int
    events: _containers.RepeatedCompositeFieldContainer[FollowedEvent]
    def __init__(self, frame_id: _Optional[int] = ..., results: _Optional[_Iterable[_Union[SubmitResult, _Mapping]]] = ..., server_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., payload_bytes_max: _Optional[int] = ..., events: _Optional[_Iterable[_Union[FollowedEvent, _Mapping]]] = ...) -> None: ...

class FollowedEvent(_message.Message):
    __slots__ = ("number", "event", "error")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    number: int
    event: JobEvent
    error: _status_pb2.Status
    def __init__(self, number: _Optional[int] = ..., event: _Optional[_Union[JobEvent, _Mapping]] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ...) -> None: ...

class RunJobRequest(_message.Message):
    __slots__ = ("namespace", "job")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job: JobSpec
    def __init__(self, namespace: _Optional[str] = ..., job: _Optional[_Union[JobSpec, _Mapping]] = ...) -> None: ...

class WatchJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "consistency", "min_revision")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    consistency: _common_pb2.Consistency
    min_revision: str
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ...) -> None: ...

class JobEvent(_message.Message):
    __slots__ = ("kind", "job_id", "state", "revision", "attempt", "worker", "progress", "data_first", "data", "gap_from", "gap_to", "error", "retry_at", "result", "result_content_type", "data_count", "disposition", "server_time", "result_blob", "lease", "failed_at")
    KIND_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    DATA_FIRST_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    GAP_FROM_FIELD_NUMBER: _ClassVar[int]
    GAP_TO_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    RETRY_AT_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    RESULT_CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    DATA_COUNT_FIELD_NUMBER: _ClassVar[int]
    DISPOSITION_FIELD_NUMBER: _ClassVar[int]
    SERVER_TIME_FIELD_NUMBER: _ClassVar[int]
    RESULT_BLOB_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    FAILED_AT_FIELD_NUMBER: _ClassVar[int]
    kind: JobEventKind
    job_id: str
    state: _common_pb2.JobState
    revision: str
    attempt: int
    worker: str
    progress: _common_pb2.Progress
    data_first: int
    data: _containers.RepeatedScalarFieldContainer[bytes]
    gap_from: int
    gap_to: int
    error: _common_pb2.JobError
    retry_at: _timestamp_pb2.Timestamp
    result: bytes
    result_content_type: str
    data_count: int
    disposition: Disposition
    server_time: _timestamp_pb2.Timestamp
    result_blob: _common_pb2.Blob
    lease: int
    failed_at: _timestamp_pb2.Timestamp
    def __init__(self, kind: _Optional[_Union[JobEventKind, str]] = ..., job_id: _Optional[str] = ..., state: _Optional[_Union[_common_pb2.JobState, str]] = ..., revision: _Optional[str] = ..., attempt: _Optional[int] = ..., worker: _Optional[str] = ..., progress: _Optional[_Union[_common_pb2.Progress, _Mapping]] = ..., data_first: _Optional[int] = ..., data: _Optional[_Iterable[bytes]] = ..., gap_from: _Optional[int] = ..., gap_to: _Optional[int] = ..., error: _Optional[_Union[_common_pb2.JobError, _Mapping]] = ..., retry_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., result: _Optional[bytes] = ..., result_content_type: _Optional[str] = ..., data_count: _Optional[int] = ..., disposition: _Optional[_Union[Disposition, str]] = ..., server_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., result_blob: _Optional[_Union[_common_pb2.Blob, _Mapping]] = ..., lease: _Optional[int] = ..., failed_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class GetJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "view", "consistency", "min_revision")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    view: _common_pb2.JobView
    consistency: _common_pb2.Consistency
    min_revision: str
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., view: _Optional[_Union[_common_pb2.JobView, str]] = ..., consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ...) -> None: ...

class JobFilter(_message.Message):
    __slots__ = ("function", "states", "unique_key", "key", "schedule_id", "error_code", "error_signature", "metadata", "since", "until", "unacknowledged", "group_id", "with_descendants")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    ERROR_SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    UNACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    GROUP_ID_FIELD_NUMBER: _ClassVar[int]
    WITH_DESCENDANTS_FIELD_NUMBER: _ClassVar[int]
    function: str
    states: _containers.RepeatedScalarFieldContainer[_common_pb2.JobState]
    unique_key: str
    key: str
    schedule_id: str
    error_code: str
    error_signature: str
    metadata: _containers.ScalarMap[str, str]
    since: _timestamp_pb2.Timestamp
    until: _timestamp_pb2.Timestamp
    unacknowledged: bool
    group_id: str
    with_descendants: bool
    def __init__(self, function: _Optional[str] = ..., states: _Optional[_Iterable[_Union[_common_pb2.JobState, str]]] = ..., unique_key: _Optional[str] = ..., key: _Optional[str] = ..., schedule_id: _Optional[str] = ..., error_code: _Optional[str] = ..., error_signature: _Optional[str] = ..., metadata: _Optional[_Mapping[str, str]] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., unacknowledged: bool = ..., group_id: _Optional[str] = ..., with_descendants: bool = ...) -> None: ...

class ListJobsRequest(_message.Message):
    __slots__ = ("namespace", "function", "states", "unique_key", "page_size", "page_token", "view", "consistency", "min_revision", "order", "schedule_id", "key", "filter")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    MIN_REVISION_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    states: _containers.RepeatedScalarFieldContainer[_common_pb2.JobState]
    unique_key: str
    page_size: int
    page_token: str
    view: _common_pb2.JobView
    consistency: _common_pb2.Consistency
    min_revision: str
    order: JobOrder
    schedule_id: str
    key: str
    filter: JobFilter
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., states: _Optional[_Iterable[_Union[_common_pb2.JobState, str]]] = ..., unique_key: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., view: _Optional[_Union[_common_pb2.JobView, str]] = ..., consistency: _Optional[_Union[_common_pb2.Consistency, str]] = ..., min_revision: _Optional[str] = ..., order: _Optional[_Union[JobOrder, str]] = ..., schedule_id: _Optional[str] = ..., key: _Optional[str] = ..., filter: _Optional[_Union[JobFilter, _Mapping]] = ...) -> None: ...

class ListJobsResponse(_message.Message):
    __slots__ = ("jobs", "next_page_token", "filtered", "evicted_until")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    FILTERED_FIELD_NUMBER: _ClassVar[int]
    EVICTED_UNTIL_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[_common_pb2.Job]
    next_page_token: str
    filtered: bool
    evicted_until: _timestamp_pb2.Timestamp
    def __init__(self, jobs: _Optional[_Iterable[_Union[_common_pb2.Job, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., filtered: bool = ..., evicted_until: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class ListEndsRequest(_message.Message):
    __slots__ = ("namespace", "function", "states", "after", "view", "page_size", "wait", "skip_missed")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    SKIP_MISSED_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    function: str
    states: _containers.RepeatedScalarFieldContainer[_common_pb2.JobState]
    after: str
    view: _common_pb2.JobView
    page_size: int
    wait: _duration_pb2.Duration
    skip_missed: bool
    def __init__(self, namespace: _Optional[str] = ..., function: _Optional[str] = ..., states: _Optional[_Iterable[_Union[_common_pb2.JobState, str]]] = ..., after: _Optional[str] = ..., view: _Optional[_Union[_common_pb2.JobView, str]] = ..., page_size: _Optional[int] = ..., wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., skip_missed: bool = ...) -> None: ...

class ListEndsResponse(_message.Message):
    __slots__ = ("ends", "cursor", "more", "missed")
    ENDS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    MISSED_FIELD_NUMBER: _ClassVar[int]
    ends: _containers.RepeatedCompositeFieldContainer[EndedJob]
    cursor: str
    more: bool
    missed: int
    def __init__(self, ends: _Optional[_Iterable[_Union[EndedJob, _Mapping]]] = ..., cursor: _Optional[str] = ..., more: bool = ..., missed: _Optional[int] = ...) -> None: ...

class EndedJob(_message.Message):
    __slots__ = ("job", "cursor")
    JOB_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    job: _common_pb2.Job
    cursor: str
    def __init__(self, job: _Optional[_Union[_common_pb2.Job, _Mapping]] = ..., cursor: _Optional[str] = ...) -> None: ...

class CancelJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "reason", "grace")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    GRACE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    reason: str
    grace: _duration_pb2.Duration
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., reason: _Optional[str] = ..., grace: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class CancelJobResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class RetryJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ...) -> None: ...

class RetryJobResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class DeleteJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ...) -> None: ...

class DeleteJobResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class UpdateJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "priority", "run_at", "delay", "payload", "content_type", "if_revision")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    RUN_AT_FIELD_NUMBER: _ClassVar[int]
    DELAY_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    IF_REVISION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    priority: _common_pb2.Priority
    run_at: _timestamp_pb2.Timestamp
    delay: _duration_pb2.Duration
    payload: bytes
    content_type: str
    if_revision: str
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., priority: _Optional[_Union[_common_pb2.Priority, str]] = ..., run_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., delay: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., payload: _Optional[bytes] = ..., content_type: _Optional[str] = ..., if_revision: _Optional[str] = ...) -> None: ...

class UpdateJobResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class AcknowledgeJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ...) -> None: ...

class AcknowledgeJobResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: str
    def __init__(self, revision: _Optional[str] = ...) -> None: ...

class ListFailuresRequest(_message.Message):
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

class ListFailuresResponse(_message.Message):
    __slots__ = ("groups", "omitted")
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    OMITTED_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[FailureGroup]
    omitted: int
    def __init__(self, groups: _Optional[_Iterable[_Union[FailureGroup, _Mapping]]] = ..., omitted: _Optional[int] = ...) -> None: ...

class FailureGroup(_message.Message):
    __slots__ = ("function", "error_signature", "jobs", "unacknowledged", "first_at", "last_at", "error", "example_job_id")
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    ERROR_SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    UNACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    FIRST_AT_FIELD_NUMBER: _ClassVar[int]
    LAST_AT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    EXAMPLE_JOB_ID_FIELD_NUMBER: _ClassVar[int]
    function: str
    error_signature: str
    jobs: int
    unacknowledged: int
    first_at: _timestamp_pb2.Timestamp
    last_at: _timestamp_pb2.Timestamp
    error: _common_pb2.JobError
    example_job_id: str
    def __init__(self, function: _Optional[str] = ..., error_signature: _Optional[str] = ..., jobs: _Optional[int] = ..., unacknowledged: _Optional[int] = ..., first_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., error: _Optional[_Union[_common_pb2.JobError, _Mapping]] = ..., example_job_id: _Optional[str] = ...) -> None: ...

class ChangeJobsRequest(_message.Message):
    __slots__ = ("namespace", "filter", "action", "reason", "grace", "dry_run", "as_of", "page_token", "to_function")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    GRACE_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    TO_FUNCTION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    filter: JobFilter
    action: JobAction
    reason: str
    grace: _duration_pb2.Duration
    dry_run: bool
    as_of: str
    page_token: str
    to_function: str
    def __init__(self, namespace: _Optional[str] = ..., filter: _Optional[_Union[JobFilter, _Mapping]] = ..., action: _Optional[_Union[JobAction, str]] = ..., reason: _Optional[str] = ..., grace: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., dry_run: bool = ..., as_of: _Optional[str] = ..., page_token: _Optional[str] = ..., to_function: _Optional[str] = ...) -> None: ...

class ChangeJobsResponse(_message.Message):
    __slots__ = ("changed", "skipped", "next_page_token", "as_of", "revision")
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    changed: int
    skipped: int
    next_page_token: str
    as_of: str
    revision: str
    def __init__(self, changed: _Optional[int] = ..., skipped: _Optional[int] = ..., next_page_token: _Optional[str] = ..., as_of: _Optional[str] = ..., revision: _Optional[str] = ...) -> None: ...

class SignalJobRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "function", "unique_key", "name", "value")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    UNIQUE_KEY_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    function: str
    unique_key: str
    name: str
    value: bytes
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., function: _Optional[str] = ..., unique_key: _Optional[str] = ..., name: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...

class SignalJobResponse(_message.Message):
    __slots__ = ("job_id", "step", "duplicate", "revision")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    step: str
    duplicate: bool
    revision: str
    def __init__(self, job_id: _Optional[str] = ..., step: _Optional[str] = ..., duplicate: bool = ..., revision: _Optional[str] = ...) -> None: ...

class SendMessageRequest(_message.Message):
    __slots__ = ("message", "id")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    message: SignalJobRequest
    id: str
    def __init__(self, message: _Optional[_Union[SignalJobRequest, _Mapping]] = ..., id: _Optional[str] = ...) -> None: ...

class SendOrStartRequest(_message.Message):
    __slots__ = ("namespace", "job", "name", "value", "id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job: JobSpec
    name: str
    value: bytes
    id: str
    def __init__(self, namespace: _Optional[str] = ..., job: _Optional[_Union[JobSpec, _Mapping]] = ..., name: _Optional[str] = ..., value: _Optional[bytes] = ..., id: _Optional[str] = ...) -> None: ...

class SendOrStartResponse(_message.Message):
    __slots__ = ("message", "started")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    message: SignalJobResponse
    started: bool
    def __init__(self, message: _Optional[_Union[SignalJobResponse, _Mapping]] = ..., started: bool = ...) -> None: ...
