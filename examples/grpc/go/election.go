package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"cashe"
)

// election campaigns to be the scheduler, also after it was deposed. A leader resigns when standard
// input ends.
func election(ctx context.Context, client *cashe.Client) error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	inputEnded := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		inputEnded <- err
		close(inputEnded)
	}()
	options := cashe.LockOptions{Name: host, TTL: 20 * time.Second}
	return client.Elect(ctx, "scheduler", options, func(leading context.Context, token uint64) error {
		fmt.Println("elected", token)
		select { // the leader's work goes here
		case <-leading.Done():
			fmt.Println("deposed", token)
			return leading.Err()
		case err := <-inputEnded:
			return err
		}
	})
}
