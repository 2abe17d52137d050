"""The channel that all examples use. docs/guides/grpc.md says how to run them."""
import os
import uuid
from pathlib import Path

import grpc

# Above the longest wait_ms (60 s), and below the timeout of the service config (90 s).
DEADLINE_SECONDS = 70


class IdempotencyKeys(grpc.UnaryUnaryClientInterceptor):
    """Gives each call a deadline and, unless it has one, a key. gRPC's retries repeat the key, so a write runs once."""

    def intercept_unary_unary(self, continuation, details, request):
        metadata = list(details.metadata or ())
        if "idempotency-key" not in dict(metadata):
            metadata.append(("idempotency-key", str(uuid.uuid4())))
        return continuation(details._replace(metadata=metadata, timeout=details.timeout or DEADLINE_SECONDS), request)


def connect() -> grpc.Channel:
    nodes = os.environ.get("CASHE_ADDRESSES", "127.0.0.1:3000,127.0.0.1:3001,127.0.0.1:3002")
    options = [
        ("grpc.service_config", Path("grpc-service-config.json").read_text()),
        ("grpc.default_authority", "localhost"),  # a name in every node's certificate
        ("grpc.max_receive_message_length", 134_217_728),  # a job may exceed the default of 4 MiB
        ("grpc.max_reconnect_backoff_ms", 5_000),
        # Without pings, a hung node would keep its share of the calls.
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.keepalive_timeout_ms", 5_000),
        ("grpc.keepalive_permit_without_calls", 1),
        ("grpc.http2.max_pings_without_data", 0),
        ("grpc.http2.ping_timeout_ms", 5_000),
    ]
    if os.environ.get("CASHE_TLS") == "off":
        channel = grpc.insecure_channel(f"ipv4:{nodes}", options)
    else:
        pems = [Path("certs", name).read_bytes() for name in ("ca.crt", "client.key", "client.crt")]
        channel = grpc.secure_channel(f"ipv4:{nodes}", grpc.ssl_channel_credentials(*pems), options)
    return grpc.intercept_channel(channel, IdempotencyKeys())


def reason(error: grpc.RpcError):
    """Returns the cause of a failed call, such as LOCK_HELD."""
    return dict(error.trailing_metadata() or ()).get("cashe-reason")
