# The Python worker of ../../redis-failover.test.ts, set up as docs/guides/redis.md prescribes.
import logging
import sys
import threading
import time

import redis
from redis.cluster import ClusterNode

logging.disable()
ports, name = sys.argv[1:]
nodes = [("127.0.0.1", int(port)) for port in ports.split(",")]


def connect():
    if name == "redis-py-cluster":
        startup_nodes = [ClusterNode(*node) for node in nodes]
        return redis.RedisCluster(startup_nodes=startup_nodes, client_name=name)
    sentinel = redis.Sentinel(nodes, socket_timeout=3)
    return sentinel.master_for("jobs", socket_timeout=5, client_name=name)


shared = None


def listen(client):
    with client.pubsub(ignore_subscribe_messages=True) as subscriber:
        subscriber.subscribe(name)
        for message in subscriber.listen():
            client.set(f"{name}:heard", message["data"])


def pop(client):
    popped = client.blpop(f"{name}:jobs", timeout=2)
    if popped is not None:
        client.set(f"{name}:popped", popped[1])


def repeat(step):
    global shared
    while True:
        try:
            # During a slow election, connecting fails too.
            step(shared or (shared := connect()))
        except redis.RedisError:
            time.sleep(0.1)
        except redis.exceptions.RedisClusterException:
            # redis-py 4.3 fails in its own code when it reloads the map after losing a primary.
            shared = None
            time.sleep(0.1)


threading.Thread(target=repeat, args=[listen], daemon=True).start()
repeat(pop)
