"""Parses the SDK's connection URLs. Errors never quote a URL, because it can contain a token."""

import re
from typing import NamedTuple
from urllib.parse import unquote

DEFAULT_PORT = 3000


class Url(NamedTuple):
    endpoints: list[str]
    is_tls: bool
    token: str | None


def parse_url(text: str) -> Url:
    url = text.strip()
    bare = [re.sub("^:", "localhost:", one.strip()) for one in url.split(",")]
    if all(map(_is_endpoint, bare)):
        return Url(bare, False, None)
    if re.match("(redis|valkey)s?:", url, re.IGNORECASE):
        raise _malformed("is a Redis URL, but this client uses a node's gRPC port")
    parts = re.fullmatch("(cashes?)://(?:(.*)@)?(.*?)/?", url, re.IGNORECASE)
    if parts is None:
        raise _malformed("is not a Cashe URL")
    scheme, user_info, hosts = parts.groups("")
    if re.search("[/?#]", hosts):
        raise _malformed("has a path or parameters, which are not supported")
    endpoints = []
    for position, given in enumerate(hosts.split(","), 1):
        host = given.strip()
        endpoints.append(host if re.search(":[0-9]+$", host) else f"{host}:{DEFAULT_PORT}")
        if not _is_endpoint(endpoints[-1]):
            raise _malformed(f"has an invalid host or port at position {position}")
    # The token is the password, or the whole user info if there is no password.
    token = unquote(user_info.split(":", 1)[-1])
    # An unset variable must not leave the client with the identity of its certificate.
    if not token and "@" in url:
        raise _malformed("has an empty token before its @")
    return Url(endpoints, scheme.lower() == "cashes", token or None)


def _is_endpoint(text: str) -> bool:
    parts = re.fullmatch(r"(?:\[[0-9a-fA-F:.]+\]|[^\s/?#@:\[\]]+):([0-9]+)", text)
    return parts is not None and 1 <= int(parts[1]) <= 65_535


def _malformed(cause: str) -> ValueError:
    return ValueError(
        f"the URL {cause}; expected cashe://host:port,host:port, or cashes:// for TLS"
    )
