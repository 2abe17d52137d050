"""Counts a visit for each page name on standard input, and prints the page's total."""

import sys

from connection import connect

from cashe.v1 import kv_pb2

with connect() as client:
    for page in sys.stdin:
        visits = client.kv.Increment(kv_pb2.IncrementRequest(key=f"visits:{page.strip()}"))
        print(visits.count)
