package cashe

import (
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

const defaultPort = "3000"

var (
	urlPattern      = regexp.MustCompile(`(?i)^(cashes?)://(?:(.*)@)?(.*?)/?$`)
	redisPattern    = regexp.MustCompile(`(?i)^(redis|valkey)s?:`)
	portPattern     = regexp.MustCompile(`:\d+$`)
	endpointPattern = regexp.MustCompile(`^(?:\[[0-9a-fA-F:.]+\]|[^\s/?#@:\[\]]+):(\d+)$`)
)

type connectionURL struct {
	endpoints []string
	isTLS     bool
	token     string
}

// parseURL takes the SDK's URLs. Its errors never quote one, because it can contain a token.
func parseURL(text string) (connectionURL, error) {
	text = strings.TrimSpace(text)
	if endpoints := bareEndpoints(text); endpoints != nil {
		return connectionURL{endpoints: endpoints}, nil
	}
	if redisPattern.MatchString(text) {
		return malformed("is a Redis URL, but this client uses a node's gRPC port")
	}
	parts := urlPattern.FindStringSubmatch(text)
	if parts == nil {
		return malformed("is not a Cashe URL")
	}
	scheme, userInfo, hosts := parts[1], parts[2], parts[3]
	if strings.ContainsAny(hosts, "/?#") {
		return malformed("has a path or parameters, which are not supported")
	}
	endpoints := strings.Split(hosts, ",")
	for at, host := range endpoints {
		if endpoints[at] = strings.TrimSpace(host); !portPattern.MatchString(endpoints[at]) {
			endpoints[at] += ":" + defaultPort
		}
		if !isEndpoint(endpoints[at]) {
			return malformed(fmt.Sprint("has an invalid host or port at position ", at+1))
		}
	}
	// The token is the password, or the whole user info if there is no password.
	token, err := url.PathUnescape(userInfo[strings.Index(userInfo, ":")+1:])
	if err != nil {
		return malformed("has a token with invalid percent-encoding")
	}
	// An unset variable must not leave the client with the identity of its certificate.
	if token == "" && strings.Contains(text, "@") {
		return malformed("has an empty token before its @")
	}
	return connectionURL{endpoints, strings.EqualFold(scheme, "cashes"), token}, nil
}

// bareEndpoints returns nil unless the text is a list of host:port.
func bareEndpoints(text string) []string {
	endpoints := strings.Split(text, ",")
	for at, endpoint := range endpoints {
		if endpoints[at] = strings.TrimSpace(endpoint); strings.HasPrefix(endpoints[at], ":") {
			endpoints[at] = "localhost" + endpoints[at]
		}
		if !isEndpoint(endpoints[at]) {
			return nil
		}
	}
	return endpoints
}

func isEndpoint(text string) bool {
	parts := endpointPattern.FindStringSubmatch(text)
	if parts == nil {
		return false
	}
	port, err := strconv.ParseUint(parts[1], 10, 16)
	return err == nil && port > 0
}

func malformed(cause string) (connectionURL, error) {
	const expected = "cashe://host:port,host:port, or cashes:// for TLS"
	return connectionURL{}, fmt.Errorf("cashe: the URL %s; expected %s", cause, expected)
}
