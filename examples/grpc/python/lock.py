"""Adds each amount on standard input to a balance under a lock. Prints the balance and the token."""
import sys

from cashe.v1 import kv_pb2, kv_pb2_grpc
from connection import connect
from renewing_lock import RenewingLock

channel = connect()
kv, lock = kv_pb2_grpc.KVStub(channel), RenewingLock(channel, "lock:balance")
for amount in sys.stdin:
    with lock:
        balance = int(kv.Get(kv_pb2.GetRequest(key="balance")).value or 0) + int(amount)
        if not lock.held:
            sys.exit("the lock was lost")
        kv.Set(kv_pb2.SetRequest(key="balance", value=b"%d" % balance))
    print(balance, lock.token)
