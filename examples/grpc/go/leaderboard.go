package main

import (
	"bufio"
	"context"
	"fmt"
	"os"

	cashe "example/cashe/v1"
	"google.golang.org/grpc"
)

// leaderboard gives ten points to each player on standard input, and prints the best three.
func leaderboard(ctx context.Context, conn *grpc.ClientConn) {
	sets := cashe.NewSortedSetsClient(conn)
	for players := bufio.NewScanner(os.Stdin); players.Scan(); {
		must(sets.Increment(ctx, &cashe.SortedSetsIncrementRequest{Key: "scores", Member: players.Bytes(), Delta: 10}))
		best := must(sets.Range(ctx, &cashe.SortedSetsRangeRequest{Key: "scores", Reverse: true, PageSize: 3}))
		var line []any
		for _, one := range best.Members {
			line = append(line, fmt.Sprintf("%s=%.0f", one.Member, one.Score))
		}
		fmt.Println(line...)
	}
}
