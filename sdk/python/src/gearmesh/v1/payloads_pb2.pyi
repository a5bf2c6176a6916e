from gearmesh.v1 import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class PayloadPart(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PAYLOAD_PART_UNSPECIFIED: _ClassVar[PayloadPart]
    PAYLOAD_PART_PAYLOAD: _ClassVar[PayloadPart]
    PAYLOAD_PART_RESULT: _ClassVar[PayloadPart]
    PAYLOAD_PART_INPUT: _ClassVar[PayloadPart]
PAYLOAD_PART_UNSPECIFIED: PayloadPart
PAYLOAD_PART_PAYLOAD: PayloadPart
PAYLOAD_PART_RESULT: PayloadPart
PAYLOAD_PART_INPUT: PayloadPart

class UploadPayloadRequest(_message.Message):
    __slots__ = ("size", "data")
    SIZE_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    size: int
    data: bytes
    def __init__(self, size: _Optional[int] = ..., data: _Optional[bytes] = ...) -> None: ...

class UploadPayloadResponse(_message.Message):
    __slots__ = ("blob", "payload_bytes_max")
    BLOB_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    blob: _common_pb2.Blob
    payload_bytes_max: int
    def __init__(self, blob: _Optional[_Union[_common_pb2.Blob, _Mapping]] = ..., payload_bytes_max: _Optional[int] = ...) -> None: ...

class DownloadPayloadRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "part", "offset", "lease_token")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    PART_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    part: PayloadPart
    offset: int
    lease_token: int
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., part: _Optional[_Union[PayloadPart, str]] = ..., offset: _Optional[int] = ..., lease_token: _Optional[int] = ...) -> None: ...

class DownloadPayloadResponse(_message.Message):
    __slots__ = ("size", "sha256", "data")
    SIZE_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    size: int
    sha256: bytes
    data: bytes
    def __init__(self, size: _Optional[int] = ..., sha256: _Optional[bytes] = ..., data: _Optional[bytes] = ...) -> None: ...

class ReadStepValuesRequest(_message.Message):
    __slots__ = ("namespace", "job_id", "value_ids")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    VALUE_IDS_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    job_id: str
    value_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, namespace: _Optional[str] = ..., job_id: _Optional[str] = ..., value_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class ReadStepValuesResponse(_message.Message):
    __slots__ = ("values",)
    VALUES_FIELD_NUMBER: _ClassVar[int]
    values: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, values: _Optional[_Iterable[bytes]] = ...) -> None: ...
