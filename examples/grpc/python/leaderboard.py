"""Gives ten points to each player on standard input, and prints the best three."""
import sys

from cashe.v1 import data_pb2, data_pb2_grpc
from connection import connect

sets = data_pb2_grpc.SortedSetsStub(connect())
for player in sys.stdin.buffer:
    sets.Increment(data_pb2.SortedSetsIncrementRequest(key="scores", member=player.strip(), delta=10))
    best = sets.Range(data_pb2.SortedSetsRangeRequest(key="scores", reverse=True, page_size=3))
    print(*(f"{one.member.decode()}={one.score:.0f}" for one in best.members))
