package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"cashe"
	pb "cashe/v1"
)

// worker prints the jobs of a stream, which it shares with other workers, until it gets the job
// "stop".
func worker(ctx context.Context, client *cashe.Client) error {
	const key, group = "jobs", "workers"
	_, err := client.Streams.CreateGroup(ctx, &pb.StreamsCreateGroupRequest{Key: key, Group: group})
	var failure *cashe.Error
	groupExists := errors.As(err, &failure) && failure.Reason == "BUSYGROUP"
	if err != nil && !groupExists {
		return err
	}
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	read := &pb.StreamsReadGroupRequest{
		Key: key, Group: group, Consumer: fmt.Sprint(host, "/", os.Getpid()), Count: 1, WaitMs: 10_000,
	}
	for job := ""; job != "stop"; {
		jobs, err := client.Streams.ReadGroup(ctx, read)
		if err != nil {
			return err
		}
		for _, entry := range jobs.Entries {
			job = string(entry.Fields[0].Value)
			fmt.Println(job)
			ack := &pb.StreamsAckRequest{Key: key, Group: group, Ids: []string{entry.Id}}
			if _, err := client.Streams.Ack(ctx, ack); err != nil {
				return err
			}
		}
	}
	return nil
}
