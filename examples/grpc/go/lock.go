package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"cashe"
	pb "cashe/v1"
)

// lock adds each amount on standard input to a balance under a lock. It prints the balance and the
// token.
func lock(ctx context.Context, client *cashe.Client) error {
	var amount int
	add := func(held context.Context, token uint64) error {
		old, err := client.KV.Get(held, &pb.GetRequest{Key: "balance"})
		balance := 0
		if old.GetFound() {
			balance, err = strconv.Atoi(string(old.Value))
		}
		if err != nil {
			return err
		}
		value := strconv.Itoa(balance + amount)
		_, err = client.KV.Set(held, &pb.SetRequest{Key: "balance", Value: []byte(value)})
		if err == nil {
			fmt.Println(value, token)
		}
		return err
	}
	for {
		if _, err := fmt.Scan(&amount); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		options := cashe.LockOptions{TTL: 30 * time.Second}
		if err := client.WithLock(ctx, "lock:balance", options, add); err != nil {
			return err
		}
	}
}
