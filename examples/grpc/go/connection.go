package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"os"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	_ "google.golang.org/grpc/health" // enables the service config's health checks
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
)

func connect() *grpc.ClientConn {
	addresses := os.Getenv("CASHE_ADDRESSES")
	if addresses == "" {
		addresses = "127.0.0.1:3000,127.0.0.1:3001,127.0.0.1:3002"
	}
	var state resolver.State
	for _, address := range strings.Split(addresses, ",") {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address})
	}
	nodes := manual.NewBuilderWithScheme("cashe")
	nodes.InitialState(state)

	return must(grpc.Dial("cashe:///localhost", // a name in every node's certificate
		grpc.WithResolvers(nodes),
		transport(),
		grpc.WithDefaultServiceConfig(string(must(os.ReadFile("grpc-service-config.json")))),
		// Without pings, a hung node would keep its share of the calls.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second, PermitWithoutStream: true}),
		grpc.WithBackoffMaxDelay(5*time.Second),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(128<<20)), // a job may exceed the default of 4 MiB
		grpc.WithUnaryInterceptor(withIdempotencyKey)))
}

func transport() grpc.DialOption {
	if os.Getenv("CASHE_TLS") == "off" {
		return grpc.WithInsecure()
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile("certs/ca.crt")))
	pair := must(tls.LoadX509KeyPair("certs/client.crt", "certs/client.key"))
	return grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}))
}

// withIdempotencyKey gives each call a deadline and, unless it has one, a key. gRPC's retries
// repeat the key, so a write runs once.
func withIdempotencyKey(ctx context.Context, method string, request, response any,
	conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	// Above the longest WaitMs (60 s), and below the timeout of the service config (90 s).
	ctx, cancel := context.WithTimeout(ctx, 70*time.Second)
	defer cancel()
	if given, _ := metadata.FromOutgoingContext(ctx); len(given.Get("idempotency-key")) == 0 {
		ctx = metadata.AppendToOutgoingContext(ctx, "idempotency-key", randomID())
	}
	return invoke(ctx, method, request, response, conn, options...)
}

// reason returns the cause of a failed call, such as LOCK_HELD.
func reason(err error) string {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			return info.Reason
		}
	}
	return ""
}

func randomID() string {
	id := make([]byte, 16)
	must(rand.Read(id))
	return hex.EncodeToString(id)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
