"""Converts between values of a declared type and payloads."""

from functools import cache
from typing import Any

import pydantic
import pydantic_core

from gearmesh._errors import InvalidPayload

JSON = "application/json"
_BYTES = "application/octet-stream"
_BINARY = (bytes, bytearray, memoryview)
_LISTED_MAX = 5


class Codec:
    """Bytes pass through, `None` is an empty payload, and other values are JSON."""

    def __init__(self, annotation: Any) -> None:
        self._type = annotation
        self._is_none = annotation is None or annotation is type(None)
        self._adapter: pydantic.TypeAdapter[Any] = pydantic.TypeAdapter(annotation)

    def encode(self, value: Any, subject: str) -> tuple[bytes, str]:
        """Returns the bytes and their media type. `subject` names the value in errors."""
        if value is None and (self._is_none or self._type is Any):
            return b"", ""
        if isinstance(value, _BINARY) and (self._type is bytes or self._type is Any):
            return bytes(value), _BYTES
        if self._is_none or self._type is bytes:
            expected = "None" if self._is_none else "bytes"
            raise InvalidPayload(
                f"{subject}: expected {expected}, not {type(value).__name__}", "INVALID_FIELD"
            )
        try:
            return self._adapter.dump_json(value, by_alias=True, round_trip=True, warnings="error"), JSON
        except (pydantic_core.PydanticSerializationError, ValueError, TypeError) as error:
            detail = " ".join(str(error).split())
            raise InvalidPayload(f"{subject} cannot be written as JSON: {detail}", "INVALID_FIELD") from None

    def decode(self, data: bytes, content_type: str, subject: str) -> Any:
        if self._is_none:
            return None
        if self._type is bytes:
            return data
        try:
            if self._type is Any or self._type is str:
                media = content_type.partition(";")[0].strip().lower()
                if media != JSON and not media.endswith("+json"):
                    is_text = self._type is str or media.startswith("text/")
                    return data.decode() if is_text else data if data or media else None
            return self._adapter.validate_json(data or b"null", by_alias=True, by_name=True)
        except pydantic.ValidationError as error:
            problems = [
                f"{'.'.join(map(str, problem['loc']))}: {problem['msg']}".removeprefix(": ")
                for problem in error.errors()[:_LISTED_MAX]
            ]
            raise InvalidPayload(f"{subject}: {'; '.join(problems)}", "INVALID_FIELD") from None
        except UnicodeDecodeError as error:
            raise InvalidPayload(f"{subject}: {error}", "INVALID_FIELD") from None


@cache
def untyped() -> Codec:
    return Codec(Any)
