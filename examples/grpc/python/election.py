"""Campaigns to be the scheduler, and again if it is deposed. A leader resigns when standard input ends."""
import socket
import sys
import threading

from connection import connect
from renewing_lock import RenewingLock

reader = threading.Thread(target=sys.stdin.read, daemon=True)
reader.start()
leadership = RenewingLock(connect(), "scheduler", name=socket.gethostname(), ttl_seconds=20)
while True:
    with leadership:
        print("elected", leadership.token)
        while leadership.held:
            reader.join(0.1)  # a step of the leader's work goes here
            if not reader.is_alive():
                sys.exit()
        print("deposed", leadership.token)
