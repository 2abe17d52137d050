package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"google.golang.org/grpc"
)

// election campaigns to be the scheduler, and again if it is deposed. A leader resigns when standard input ends.
func election(ctx context.Context, conn *grpc.ClientConn) {
	inputEnded := make(chan struct{})
	go func() {
		must(io.Copy(io.Discard, os.Stdin))
		close(inputEnded)
	}()
	leadership := newLock(conn, "scheduler", must(os.Hostname()), 20*time.Second)
	for resigned := false; !resigned; {
		check(leadership.hold(ctx, func(leading context.Context, token uint64) {
			fmt.Println("elected", token)
			select { // the leader's work goes here
			case <-leading.Done():
				fmt.Println("deposed", token)
			case <-inputEnded:
				resigned = true
			}
		}))
	}
}
