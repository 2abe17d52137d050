package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"

	cashe "example/cashe/v1"
	"google.golang.org/grpc"
)

// lock adds each amount on standard input to a balance under a lock. It prints the balance and the token.
func lock(ctx context.Context, conn *grpc.ClientConn) {
	kv, locks := cashe.NewKVClient(conn), cashe.NewLocksClient(conn)
	claim := &cashe.LockClaim{Key: "lock:balance", Owner: randomID(), TtlMs: 30_000}
	for amounts := bufio.NewScanner(os.Stdin); amounts.Scan(); {
		balance := must(strconv.Atoi(amounts.Text()))
		token := must(locks.Acquire(ctx, &cashe.AcquireRequest{Claim: claim, WaitMs: 60_000})).Token
		if old := must(kv.Get(ctx, &cashe.GetRequest{Key: "balance"})); old.Found {
			balance += must(strconv.Atoi(string(old.Value)))
		}
		must(locks.Renew(ctx, &cashe.RenewRequest{Claim: claim, Token: token})) // fails if the lock was lost
		must(kv.Set(ctx, &cashe.SetRequest{Key: "balance", Value: []byte(strconv.Itoa(balance))}))
		must(locks.Release(ctx, &cashe.ReleaseRequest{Claim: claim, Token: token}))
		fmt.Println(balance, token)
	}
}
