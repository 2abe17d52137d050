package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	cashe "example/cashe/v1"
	"google.golang.org/grpc"
)

// lock adds each amount on standard input to a balance under a lock. It prints the balance and the token.
func lock(ctx context.Context, conn *grpc.ClientConn) {
	kv, balanceLock := cashe.NewKVClient(conn), newLock(conn, "lock:balance", "", 30*time.Second)
	for amounts := bufio.NewScanner(os.Stdin); amounts.Scan(); {
		balance := must(strconv.Atoi(amounts.Text()))
		check(balanceLock.hold(ctx, func(held context.Context, token uint64) {
			if old := must(kv.Get(held, &cashe.GetRequest{Key: "balance"})); old.Found {
				balance += must(strconv.Atoi(string(old.Value)))
			}
			must(kv.Set(held, &cashe.SetRequest{Key: "balance", Value: []byte(strconv.Itoa(balance))}))
			fmt.Println(balance, token)
		}))
	}
}
