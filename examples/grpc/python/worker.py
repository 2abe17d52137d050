"""Prints the jobs of a stream, which it shares with other workers, until it gets the job "stop"."""
import uuid

import grpc
from cashe.v1 import data_pb2, data_pb2_grpc
from connection import connect, reason

streams = data_pb2_grpc.StreamsStub(connect())
group = {"key": "jobs", "group": "workers"}
try:
    streams.CreateGroup(data_pb2.StreamsCreateGroupRequest(**group))
except grpc.RpcError as error:
    if reason(error) != "BUSYGROUP":  # the group exists
        raise
read = data_pb2.StreamsReadGroupRequest(**group, consumer=str(uuid.uuid4()), count=1, wait_ms=10_000)
job = None
while job != "stop":
    for entry in streams.ReadGroup(read).entries:
        job = entry.fields[0].value.decode()
        print(job)
        streams.Ack(data_pb2.StreamsAckRequest(**group, ids=[entry.id]))
