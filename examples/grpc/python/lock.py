"""Adds each amount on standard input to a balance under a lock. Prints the balance and the token."""
import sys
import uuid

from cashe.v1 import kv_pb2, kv_pb2_grpc, lock_pb2, lock_pb2_grpc
from connection import connect

channel = connect()
kv, locks = kv_pb2_grpc.KVStub(channel), lock_pb2_grpc.LocksStub(channel)
claim = lock_pb2.LockClaim(key="lock:balance", owner=str(uuid.uuid4()), ttl_ms=30_000)
for amount in sys.stdin:
    token = locks.Acquire(lock_pb2.AcquireRequest(claim=claim, wait_ms=60_000)).token
    try:
        balance = int(kv.Get(kv_pb2.GetRequest(key="balance")).value or 0) + int(amount)
        locks.Renew(lock_pb2.RenewRequest(claim=claim, token=token))  # fails if the lock was lost
        kv.Set(kv_pb2.SetRequest(key="balance", value=b"%d" % balance))
    finally:
        locks.Release(lock_pb2.ReleaseRequest(claim=claim, token=token))
    print(balance, token)
