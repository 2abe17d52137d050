// The Go side of languages.test.ts.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"cashe"
	pb "cashe/v1"
	"google.golang.org/protobuf/proto"
)

var (
	ctx   = context.Background()
	rows  = make(chan string)
	locks sync.Map
)

func run(client *cashe.Client, say func(...any), name, key string, rest []string) error {
	var options cashe.LockOptions
	if len(rest) > 0 {
		options.TTL, _ = time.ParseDuration(rest[0] + "s")
	}
	hold := func(lock *cashe.Lock, err error) error {
		if err != nil {
			return err
		}
		locks.Store(key, lock)
		say("held")
		if <-lock.Done(); lock.Release() != nil {
			say("lost")
		}
		return nil
	}
	switch name {
	case "connect":
		other, err := cashe.Connect(ctx, key, cashe.Options{})
		if failure := new(cashe.Error); err != nil && !errors.As(err, &failure) {
			say("invalid", err)
			return nil
		} else if err != nil {
			return err
		}
		say("connected")
		return other.Close()
	case "increment":
		response, err := client.KV.Increment(ctx, &pb.IncrementRequest{Key: key})
		if err == nil {
			say(response.Count)
		}
		return err
	case "cached":
		value, err := client.Cached(ctx, key, 10*time.Minute, func(context.Context) ([]byte, error) {
			say("loading")
			return []byte(<-rows), nil
		}, "tag:"+key)
		if err == nil {
			say(string(value))
		}
		return err
	case "row":
		rows <- key
	case "watch":
		request := &pb.WatchRequest{Prefix: key, CurrentValues: proto.Bool(true)}
		return client.Watch(ctx, request, func(response *pb.WatchResponse) error {
			if response.GetPhase() == pb.WatchPhase_WATCH_PHASE_COMPLETE {
				say("complete")
			}
			for _, change := range response.Changes {
				say(string(change.Value))
			}
			return nil
		})
	case "lock":
		return hold(client.Lock(ctx, key, options))
	case "try_lock":
		return hold(client.TryLock(ctx, key, options))
	case "register":
		return hold(client.Register(ctx, key, []byte(rest[1]), options))
	case "release":
		lock, _ := locks.Load(key)
		defer say("released")
		return lock.(*cashe.Lock).Release()
	case "close":
		defer say("closed")
		return client.Close()
	case "elect":
		options.Name = rest[1]
		return client.Elect(ctx, key, options, func(leading context.Context, _ uint64) error {
			say("elected")
			<-leading.Done()
			say("deposed")
			return nil
		})
	}
	return nil
}

func main() {
	client, err := cashe.Connect(ctx, "", cashe.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		say := func(text ...any) { fmt.Println(append([]any{words[0]}, text...)...) }
		go func() {
			var failure *cashe.Error
			switch err := run(client, say, words[1], words[2], words[3:]); {
			case errors.Is(err, cashe.ErrLockHeld):
				say("taken")
			case errors.Is(err, cashe.ErrClosed):
				say("ended")
			case errors.As(err, &failure) && failure.Temporary:
				say("outage")
			case err != nil:
				say(err)
			}
		}()
	}
}
