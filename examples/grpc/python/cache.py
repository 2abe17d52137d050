"""Prints a cached price. On a miss, a line of standard input stands in for the database."""

from connection import connect


def select_price() -> bytes:
    print("miss")
    return input().encode()


with connect() as client:
    print(client.cached("price:9", select_price, ttl=600).decode())
