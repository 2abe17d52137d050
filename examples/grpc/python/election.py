"""Campaigns to be the scheduler, also after it was deposed. A leader resigns when input ends."""

import socket
import sys
import threading

from connection import connect

import cashe

reader = threading.Thread(target=sys.stdin.read, daemon=True)
reader.start()


def lead(leadership: cashe.Lock) -> None:
    print("elected", leadership.token)
    while leadership.held:
        reader.join(0.1)  # a step of the leader's work goes here
        if not reader.is_alive():
            return
    print("deposed", leadership.token)


with connect() as client:
    client.elect("scheduler", lead, candidate=socket.gethostname(), ttl=20)
