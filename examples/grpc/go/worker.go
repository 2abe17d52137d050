package main

import (
	"context"
	"fmt"

	cashe "example/cashe/v1"
	"google.golang.org/grpc"
)

// worker prints the jobs of a stream, which it shares with other workers, until it gets the job "stop".
func worker(ctx context.Context, conn *grpc.ClientConn) {
	const key, group = "jobs", "workers"
	streams := cashe.NewStreamsClient(conn)
	_, err := streams.CreateGroup(ctx, &cashe.StreamsCreateGroupRequest{Key: key, Group: group})
	if err != nil && reason(err) != "BUSYGROUP" { // the group exists
		panic(err)
	}
	read := &cashe.StreamsReadGroupRequest{Key: key, Group: group, Consumer: randomID(), Count: 1, WaitMs: 10_000}
	for job := ""; job != "stop"; {
		for _, entry := range must(streams.ReadGroup(ctx, read)).Entries {
			job = string(entry.Fields[0].Value)
			fmt.Println(job)
			must(streams.Ack(ctx, &cashe.StreamsAckRequest{Key: key, Group: group, Ids: []string{entry.Id}}))
		}
	}
}
