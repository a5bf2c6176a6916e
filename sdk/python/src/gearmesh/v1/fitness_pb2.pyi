import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class WatchFitnessRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class WatchFitnessResponse(_message.Message):
    __slots__ = ("fit", "interval")
    FIT_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    fit: bool
    interval: _duration_pb2.Duration
    def __init__(self, fit: bool = ..., interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...
