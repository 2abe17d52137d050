"""Counts a visit for each page name on standard input, and prints the page's total."""
import sys

from cashe.v1 import kv_pb2, kv_pb2_grpc
from connection import connect

kv = kv_pb2_grpc.KVStub(connect())
for page in sys.stdin:
    print(kv.Increment(kv_pb2.IncrementRequest(key=f"visits:{page.strip()}")).count)
