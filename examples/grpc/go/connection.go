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

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	_ "google.golang.org/grpc/health" // enables the service config's health checks
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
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

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile("certs/ca.crt")))
	pair := must(tls.LoadX509KeyPair("certs/client.crt", "certs/client.key"))
	mtls := &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}

	return must(grpc.Dial("cashe:///localhost", // a name in every node's certificate
		grpc.WithResolvers(nodes),
		grpc.WithTransportCredentials(credentials.NewTLS(mtls)),
		grpc.WithDefaultServiceConfig(string(must(os.ReadFile("grpc-service-config.json")))),
		grpc.WithUnaryInterceptor(withIdempotencyKey)))
}

// withIdempotencyKey gives each call a deadline and a key. gRPC's retries repeat the key, so a
// write runs once.
func withIdempotencyKey(ctx context.Context, method string, request, response any,
	conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	ctx = metadata.AppendToOutgoingContext(ctx, "idempotency-key", randomID())
	return invoke(ctx, method, request, response, conn, options...)
}

func randomID() string {
	id := make([]byte, 16)
	must(rand.Read(id))
	return hex.EncodeToString(id)
}
