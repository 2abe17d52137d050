"""Adds each amount on standard input to a balance under a lock. Prints the balance and token."""

import sys

from connection import connect

from cashe.v1 import kv_pb2

with connect() as client:
    for amount in sys.stdin:
        with client.lock("lock:balance", ttl=30) as lock:
            balance = int(client.kv.Get(kv_pb2.GetRequest(key="balance")).value or 0) + int(amount)
            if lock.held:
                client.kv.Set(kv_pb2.SetRequest(key="balance", value=b"%d" % balance))
        print(balance, lock.token)
