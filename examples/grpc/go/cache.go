package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	"cashe"
)

// cache prints a cached price. On a miss, a line of standard input stands in for the database.
func cache(ctx context.Context, client *cashe.Client) error {
	selectPrice := func(context.Context) ([]byte, error) {
		fmt.Println("miss")
		price, _, err := bufio.NewReader(os.Stdin).ReadLine()
		return price, err
	}
	price, err := client.Cached(ctx, "price:9", 10*time.Minute, selectPrice)
	if err == nil {
		fmt.Println(string(price))
	}
	return err
}
