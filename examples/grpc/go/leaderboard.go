package main

import (
	"bufio"
	"context"
	"fmt"
	"os"

	"cashe"
	pb "cashe/v1"
)

// leaderboard gives ten points to each player on standard input, and prints the best three.
func leaderboard(ctx context.Context, client *cashe.Client) error {
	top := &pb.SortedSetsRangeRequest{Key: "scores", Reverse: true, PageSize: 3}
	for players := bufio.NewScanner(os.Stdin); players.Scan(); {
		points := &pb.SortedSetsIncrementRequest{Key: "scores", Member: players.Bytes(), Delta: 10}
		if _, err := client.SortedSets.Increment(ctx, points); err != nil {
			return err
		}
		best, err := client.SortedSets.Range(ctx, top)
		if err != nil {
			return err
		}
		var line []any
		for _, one := range best.Members {
			line = append(line, fmt.Sprintf("%s=%.0f", one.Member, one.Score))
		}
		fmt.Println(line...)
	}
	return nil
}
