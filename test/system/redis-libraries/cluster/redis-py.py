# The Python client of ../../redis-cluster.test.ts, which describes a round.
import logging
import sys

import redis
from redis.cluster import ClusterNode

logging.disable()
name, *ports = sys.argv[1:]
client = None


def connect():
    return redis.RedisCluster(startup_nodes=[ClusterNode("127.0.0.1", int(port)) for port in ports])


for line in sys.stdin:
    try:
        client = client or connect()
        if line.strip() == "list":
            # redis-py 4.3 keeps a node's former role when it reloads the map.
            with connect() as fresh:
                keys = set(fresh.scan_iter(f"{name}:*", count=100))
                print(len(fresh.get_primaries()), len(keys), flush=True)
        else:
            print(sum(client.incr(f"{name}:{at}") for at in range(30)), flush=True)
    except Exception as error:
        # redis-py 4.3 fails in its own code when it reloads the map after losing a primary.
        client = None
        print(repr(error), flush=True)
