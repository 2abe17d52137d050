"""Prints the jobs of a stream, which it shares with other workers, until it gets the job "stop"."""

import uuid

from connection import connect

import cashe
from cashe.v1.data_pb2 import StreamsAckRequest, StreamsCreateGroupRequest, StreamsReadGroupRequest

KEY, GROUP = "jobs", "workers"

with connect() as client:
    try:
        client.streams.CreateGroup(StreamsCreateGroupRequest(key=KEY, group=GROUP))
    except cashe.CasheError as error:
        if error.reason != "BUSYGROUP":  # the group exists
            raise
    consumer = uuid.uuid4().hex
    read = StreamsReadGroupRequest(key=KEY, group=GROUP, consumer=consumer, count=1, wait_ms=10_000)
    job = None
    while job != "stop":
        for entry in client.streams.ReadGroup(read).entries:
            job = entry.fields[0].value.decode()
            print(job)
            client.streams.Ack(StreamsAckRequest(key=KEY, group=GROUP, ids=[entry.id]))
