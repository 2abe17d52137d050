package cashe

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
)

var tokenPattern = regexp.MustCompile(`^[A-Za-z0-9\-._~+/]+=*$`)

// transport returns the TLS settings for a node at this host.
func (o Options) transport(isTLS bool, host string) (grpc.DialOption, error) {
	if !isTLS && o.CAFile+o.CertFile+o.KeyFile+o.ServerName == "" {
		return grpc.WithInsecure(), nil
	}
	config := &tls.Config{ServerName: host}
	if o.ServerName != "" {
		config.ServerName = o.ServerName
	}
	if o.CAFile != "" {
		pem, err := os.ReadFile(o.CAFile)
		if err != nil {
			return nil, fmt.Errorf("cashe: CAFile: %w", err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("cashe: %s has no PEM certificate", o.CAFile)
		}
	}
	if o.CertFile+o.KeyFile != "" {
		// With the field Certificates, Go would withhold a certificate from another CA, and call
		// anonymously.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := tls.LoadX509KeyPair(o.CertFile, o.KeyFile)
			return &pair, err
		}
		if _, err := config.GetClientCertificate(nil); err != nil {
			return nil, fmt.Errorf("cashe: CertFile and KeyFile: %w", err)
		}
	}
	return grpc.WithTransportCredentials(credentials.NewTLS(config)), nil
}

// authorize adds the token to the metadata of a call.
func (o Options) authorize(ctx context.Context) (context.Context, error) {
	token := o.Token
	if o.TokenFile != "" {
		text, err := os.ReadFile(o.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("cashe: TokenFile: %w", err)
		}
		token = string(text)
	} else if token == "" {
		return ctx, nil
	}
	if token = strings.TrimSpace(token); !tokenPattern.MatchString(token) {
		return nil, errors.New(
			"cashe: the token is empty or has characters that bearer tokens do not allow")
	}
	return withDefault(ctx, "authorization", "Bearer "+token), nil
}

// withDefault adds the pairs to the metadata of a call, unless it has the first pair's name.
func withDefault(ctx context.Context, pairs ...string) context.Context {
	if given, _ := metadata.FromOutgoingContext(ctx); len(given.Get(pairs[0])) > 0 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, pairs...)
}
