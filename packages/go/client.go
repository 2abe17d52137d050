// Package cashe is a thin gRPC client for Cashe, with failover, locks, watches and load tokens.
// The package cashe/v1 has the messages.
package cashe

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	pb "cashe/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/types/known/emptypb"
)

const connectTime = 10 * time.Second

// Options are all optional. Each TLS option turns TLS on.
type Options struct {
	// Token is a bearer token, in place of the URL's.
	Token string
	// TokenFile is read for each call, so a rotated token needs no restart.
	TokenFile string
	// CAFile has the CA's certificate. By default, the system's roots are trusted.
	CAFile string
	// CertFile and KeyFile have a client certificate. They are read for each connection.
	CertFile, KeyFile string
	// ServerName is the name that the nodes' certificates must have; by default each node's host.
	ServerName string
	// OnError gets the errors that no call returns, such as a lost lock. By default they are logged.
	OnError func(error)
}

// Client has a stub for each service, and is safe for concurrent use.
type Client struct {
	KV         pb.KVClient
	Hashes     pb.HashesClient
	Lists      pb.ListsClient
	Sets       pb.SetsClient
	SortedSets pb.SortedSetsClient
	Streams    pb.StreamsClient
	PubSub     pb.PubSubClient
	Scripts    pb.ScriptsClient
	Locks      pb.LocksClient

	channel *channel
	// The keys are the locks that Close must release.
	openLocks sync.Map
	// Keeps an election from competing again while Close releases its lock.
	isClosing atomic.Bool
}

// Connect waits until a node responds. An empty url stands for CASHE_URL, or else localhost:3000.
func Connect(ctx context.Context, url string, options Options) (*Client, error) {
	if url == "" {
		if url = os.Getenv("CASHE_URL"); url == "" {
			url = "localhost:" + defaultPort
		}
	}
	target, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	if options.Token != "" && options.TokenFile != "" {
		return nil, errors.New("cashe: set either Token or TokenFile")
	}
	if options.Token == "" {
		options.Token = target.token
	}
	if options.OnError == nil {
		options.OnError = func(err error) { log.Print(err) }
	}
	c := &channel{options: options, links: links{endpoints: target.endpoints}}
	// Spreads the clients over the nodes.
	c.current = int(time.Now().UnixMicro() % int64(len(c.endpoints)))
	if err := c.open(ctx, target.isTLS); err != nil {
		c.close()
		return nil, err
	}
	return &Client{
		KV:         pb.NewKVClient(c),
		Hashes:     pb.NewHashesClient(c),
		Lists:      pb.NewListsClient(c),
		Sets:       pb.NewSetsClient(c),
		SortedSets: pb.NewSortedSetsClient(c),
		Streams:    pb.NewStreamsClient(c),
		PubSub:     pb.NewPubSubClient(c),
		Scripts:    pb.NewScriptsClient(c),
		Locks:      pb.NewLocksClient(c),
		channel:    c,
	}, nil
}

// Close releases all locks and registrations, and ends all calls.
func (c *Client) Close() error {
	c.isClosing.Store(true)
	var releases sync.WaitGroup
	c.openLocks.Range(func(lock, _ any) bool {
		releases.Add(1)
		go func() {
			defer releases.Done()
			lock.(*Lock).finish(true)
		}()
		return true
	})
	releases.Wait()
	c.channel.close()
	return nil
}

func (c *Client) report(key, problem string, err error) {
	c.channel.options.OnError(fmt.Errorf("%q %s: %w", key, problem, err))
}

func (c *channel) open(ctx context.Context, isTLS bool) error {
	reconnect := backoff.DefaultConfig
	reconnect.MaxDelay = 2 * time.Second
	c.newest, c.unended = make([]*link, len(c.endpoints)), map[*link]bool{}
	for node, endpoint := range c.endpoints {
		host, _, _ := net.SplitHostPort(endpoint)
		transport, err := c.options.transport(isTLS, host)
		if err != nil {
			return err
		}
		c.dialOptions = append(c.dialOptions, []grpc.DialOption{
			transport,
			grpc.WithNoProxy(),
			grpc.WithDisableServiceConfig(),
			// One name can stand for all nodes.
			grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"round_robin": {}}]}`),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
			grpc.WithConnectParams(
				grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: connectTime}),
			// Without pings, a stream would stay with a hung node.
			grpc.WithKeepaliveParams(keepalive.ClientParameters{
				Time: 10 * time.Second, Timeout: 5 * time.Second, PermitWithoutStream: true,
			}),
		})
		if err := c.dial(node); err != nil {
			return err
		}
	}
	// Any response shows that the address and the certificates are right.
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	return c.Invoke(ctx, "/grpc.health.v1.Health/Check", &emptypb.Empty{}, &emptypb.Empty{})
}
