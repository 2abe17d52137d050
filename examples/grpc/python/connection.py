"""The client that all examples use. docs/guides/grpc.md says how to run them."""

import os

import cashe


def connect() -> cashe.Client:
    """Connects to CASHE_URL, with the credentials that the environment names."""
    return cashe.connect(
        ca=os.getenv("CASHE_TLS_CA") or None,
        cert=os.getenv("CASHE_TLS_CERT") or None,
        key=os.getenv("CASHE_TLS_KEY") or None,
        server_name=os.getenv("CASHE_TLS_SERVER_NAME") or None,
        token_file=os.getenv("CASHE_TOKEN_FILE") or None,
    )
