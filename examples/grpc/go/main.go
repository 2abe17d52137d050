// Runs one of the examples. docs/guides/grpc.md says how.
package main

import (
	"context"
	"log"
	"os"

	"cashe"
)

var examples = map[string]func(context.Context, *cashe.Client) error{
	"cache": cache, "counter": counter, "election": election, "leaderboard": leaderboard,
	"lock": lock, "watch": watch, "worker": worker,
}

func main() {
	if len(os.Args) != 2 || examples[os.Args[1]] == nil {
		log.Fatal("usage: go run . cache|counter|election|leaderboard|lock|watch|worker")
	}
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

// run connects to CASHE_URL, with the credentials that the environment names.
func run(ctx context.Context, example string) error {
	client, err := cashe.Connect(ctx, "", cashe.Options{
		CAFile:     os.Getenv("CASHE_TLS_CA"),
		CertFile:   os.Getenv("CASHE_TLS_CERT"),
		KeyFile:    os.Getenv("CASHE_TLS_KEY"),
		ServerName: os.Getenv("CASHE_TLS_SERVER_NAME"),
		TokenFile:  os.Getenv("CASHE_TOKEN_FILE"),
	})
	if err != nil {
		return err
	}
	defer client.Close()
	return examples[example](ctx, client)
}
