"""The channel that all examples use. docs/grpc.md says how to run them."""
import os
import uuid
from pathlib import Path

import grpc


class IdempotencyKeys(grpc.UnaryUnaryClientInterceptor):
    """Gives each call a deadline and a key. gRPC's retries repeat the key, so a write runs once."""

    def intercept_unary_unary(self, continuation, details, request):
        metadata = [*(details.metadata or ()), ("idempotency-key", str(uuid.uuid4()))]
        return continuation(details._replace(metadata=metadata, timeout=details.timeout or 60), request)


def connect() -> grpc.Channel:
    nodes = os.environ.get("CASHE_ADDRESSES", "127.0.0.1:3000,127.0.0.1:3001,127.0.0.1:3002")
    pems = [Path("certs", name).read_bytes() for name in ("ca.crt", "client.key", "client.crt")]
    options = [
        ("grpc.service_config", Path("grpc-service-config.json").read_text()),
        ("grpc.default_authority", "localhost"),  # a name in every node's certificate
    ]
    channel = grpc.secure_channel(f"ipv4:{nodes}", grpc.ssl_channel_credentials(*pems), options)
    return grpc.intercept_channel(channel, IdempotencyKeys())
