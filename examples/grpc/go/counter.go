package main

import (
	"bufio"
	"context"
	"fmt"
	"os"

	cashe "example/cashe/v1"
	"google.golang.org/grpc"
)

// counter counts a visit for each page name on standard input, and prints the page's total.
func counter(ctx context.Context, conn *grpc.ClientConn) {
	kv := cashe.NewKVClient(conn)
	for pages := bufio.NewScanner(os.Stdin); pages.Scan(); {
		visits := must(kv.Increment(ctx, &cashe.IncrementRequest{Key: "visits:" + pages.Text()}))
		fmt.Println(visits.Count)
	}
}
