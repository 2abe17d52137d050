package main

import (
	"bufio"
	"context"
	"fmt"
	"os"

	"cashe"
	pb "cashe/v1"
)

// counter counts a visit for each page name on standard input, and prints the page's total.
func counter(ctx context.Context, client *cashe.Client) error {
	for pages := bufio.NewScanner(os.Stdin); pages.Scan(); {
		visits, err := client.KV.Increment(ctx, &pb.IncrementRequest{Key: "visits:" + pages.Text()})
		if err != nil {
			return err
		}
		fmt.Println(visits.Count)
	}
	return nil
}
