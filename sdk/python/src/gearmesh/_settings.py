"""Addresses and credentials of a cluster, from arguments or from the environment."""

import codecs
import ipaddress
import os
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

PathLike = str | os.PathLike[str]
Token = str | Callable[[], str]

_DEFAULT_ENDPOINT = "127.0.0.1:7730"
_ENDPOINT = re.compile(r"(\[[0-9a-fA-F:.]+\]|[^\s:/@\[\]]+):([0-9]{1,5})")
_GRPC_TARGET = re.compile(r"(?:dns|ipv4|ipv6):(?://[^/]*/)?(?![0-9]+$)(.+)")
#: A token or PEM text in place of a path. Errors do not show it.
_SECRET = re.compile(r"^\s*(gm_[0-9a-f]{16}_|eyJ|[\w+=-]{32,}\s*$)|-----BEGIN")


@dataclass(frozen=True, kw_only=True)
class TLS:
    """Paths of PEM files. Without `ca`, the certificates of the nodes must come from a public CA."""

    ca: PathLike | None = None
    cert: PathLike | None = None
    key: PathLike | None = None
    server_name: str | None = None


@dataclass(frozen=True)
class Credentials:
    """Contents of the token and the PEM files at one moment."""

    token: str | None = field(default=None, repr=False)
    ca: bytes | None = None
    cert: bytes | None = None
    key: bytes | None = field(default=None, repr=False)


@dataclass(frozen=True)
class Settings:
    endpoints: tuple[str, ...]
    namespace: str
    token: Token | None = field(repr=False)
    tls: TLS | None
    timeout: float
    #: Names of the CA, certificate and key in errors.
    sources: tuple[str, str, str] = ("tls.ca", "tls.cert", "tls.key")

    def credentials(self) -> Credentials:
        """Reads the files and calls the token function. Raises ValueError for unusable content."""
        token = self.token() if callable(self.token) else self.token
        tls = self.tls or TLS()
        ca, cert, key = map(_pem, self.sources, (tls.ca, tls.cert, tls.key))
        if (cert is None) != (key is None):
            raise ValueError(f"{self.sources[1]}, {self.sources[2]}: set both or neither")
        return Credentials(None if self.token is None else _token("token", token), ca, cert, key)


def resolve(
    endpoints: str | Sequence[str] | None,
    namespace: str | None,
    token: Token | None,
    tls: TLS | None,
    timeout: float,
    environment: Mapping[str, str] = os.environ,
) -> Settings:
    """With `endpoints`, ignores the credentials in the environment, which may belong to another cluster."""
    if tls is not None and not isinstance(tls, TLS):
        raise TypeError("tls: expected gearmesh.TLS(ca=...)")
    if endpoints is None:
        variables = {name: value for name, value in environment.items() if value.strip()}
        listed = _endpoints("GEARMESH_ENDPOINT", variables.get("GEARMESH_ENDPOINT", _DEFAULT_ENDPOINT))
    else:
        variables = {}
        listed = _endpoints("endpoints", endpoints)
    # Nodes prefer a token to a certificate, so a token from the environment would override the argument.
    if token is None and (tls is None or tls.cert is None):
        if "GEARMESH_TOKEN" in variables:
            token = _token("GEARMESH_TOKEN", variables["GEARMESH_TOKEN"])
        elif "GEARMESH_TOKEN_FILE" in variables:
            token = partial(_token_in_file, variables["GEARMESH_TOKEN_FILE"])
    sources = Settings.sources
    if tls is None:
        sources = ("GEARMESH_TLS_CA", "GEARMESH_CLIENT_CERT", "GEARMESH_CLIENT_KEY")
        ca, cert, key = map(variables.get, sources)
        if ca or cert or key:
            tls = TLS(ca=None if ca == "system" else ca, cert=cert, key=key)
    remote = next((endpoint for endpoint in listed if not is_loopback(endpoint)), None)
    if token is not None and tls is None and remote is not None:
        raise ValueError(f"a token is not sent to {remote} without TLS: set GEARMESH_TLS_CA, or pass tls")
    namespace = namespace or environment.get("GEARMESH_NAMESPACE", "").strip()
    return Settings(listed, namespace, token, tls, timeout, sources)


def is_loopback(endpoint: str) -> bool:
    target = _GRPC_TARGET.fullmatch(endpoint)
    for address in (target[1] if target else endpoint).split(","):
        host = re.sub(r":[0-9]+$", "", address).strip("[]")
        try:
            if host != "localhost" and not ipaddress.ip_address(host).is_loopback:
                return False
        except ValueError:
            return False
    return True


def _endpoints(source: str, given: str | Sequence[str]) -> tuple[str, ...]:
    parts = given.split(",") if isinstance(given, str) else given
    listed = tuple(part.strip() for part in parts if part.strip())
    if not listed:
        raise ValueError(f"{source}: at least one host:port is needed")
    for endpoint in listed:
        match = _ENDPOINT.fullmatch(endpoint)
        if not (match and 1 <= int(match[2]) <= 65_535) and not _GRPC_TARGET.fullmatch(endpoint):
            raise ValueError(f"{source}: expected host:port, such as n1:7730 or [::1]:7730, not {endpoint!r}")
    return listed


def _read(source: str, path: PathLike) -> str:
    """Also accepts the byte-order marks and the UTF-16 of Windows."""
    try:
        data = Path(path).read_bytes()
    except OSError as error:
        shown = "the file (its name may be a secret)" if _SECRET.search(str(path)) else f'"{path}"'
        raise ValueError(f"{source}: cannot read {shown}: {error.strerror}") from None
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return data.decode("utf-16" if is_utf16 else "utf-8-sig", errors="replace")


def _pem(source: str, path: PathLike | None) -> bytes | None:
    if path is None:
        return None
    content = "".join(f"{line.strip()}\n" for line in _read(source, path).splitlines())
    if "-----BEGIN " not in content or "-----END " not in content:
        raise ValueError(f'{source}: "{path}" is not a PEM file')
    return content.encode()


def _token_in_file(path: str) -> str:
    return _token("GEARMESH_TOKEN_FILE", _read("GEARMESH_TOKEN_FILE", path))


def _token(source: str, content: object) -> str:
    lines = (line.strip() for line in content.splitlines()) if isinstance(content, str) else ()
    token = next((line for line in lines if line and not line.startswith("#")), "")
    if not re.fullmatch(r"[!-~]+", token):
        raise ValueError(f"{source}: expected a token, which is a line of ASCII characters without spaces")
    return token
