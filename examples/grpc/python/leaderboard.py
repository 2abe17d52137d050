"""Gives ten points to each player on standard input, and prints the best three."""

import sys

from connection import connect

from cashe.v1.data_pb2 import SortedSetsIncrementRequest, SortedSetsRangeRequest

with connect() as client:
    sets = client.sorted_sets
    for player in sys.stdin.buffer:
        sets.Increment(SortedSetsIncrementRequest(key="scores", member=player.strip(), delta=10))
        best = sets.Range(SortedSetsRangeRequest(key="scores", reverse=True, page_size=3))
        print(*(f"{one.member.decode()}={one.score:.0f}" for one in best.members))
