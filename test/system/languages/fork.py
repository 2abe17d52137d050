"""Prints what forked and spawned workers get, before and after their parent has connected."""

import multiprocessing

import cashe
from cashe.v1 import kv_pb2


def count(client=None, lock=None):
    if lock is not None:
        print("held" if lock.held else "not held", flush=True)
        lock.release()
    try:
        with client or cashe.connect() as client:
            print(client.kv.Increment(kv_pb2.IncrementRequest(key="forks")).count, flush=True)
    except cashe.ForkError as error:
        print(error, flush=True)


def run_worker(method, *arguments):
    worker = multiprocessing.get_context(method).Process(target=count, args=arguments)
    worker.start()
    worker.join()


if __name__ == "__main__":
    run_worker("fork")
    with cashe.connect() as client, client.lock("forks:lock", ttl=600) as lock:
        run_worker("fork")
        run_worker("fork", client, lock)
        run_worker("spawn")
        print(client.kv.Get(kv_pb2.GetRequest(key="forks:lock")).found)
