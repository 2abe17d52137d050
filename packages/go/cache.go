package cashe

import (
	"context"
	"errors"
	"time"

	pb "cashe/v1"
	"google.golang.org/protobuf/proto"
)

// How long an outage delays a query.
const cacheTimeout = 5 * time.Second

// Cached returns the cached value, or else runs load and caches its result. The result is not
// cached if the key or a tag was invalidated meanwhile, or in an outage.
func (c *Client) Cached(
	ctx context.Context, key string, ttl time.Duration,
	load func(context.Context) ([]byte, error), tags ...string,
) ([]byte, error) {
	if ttl < time.Millisecond {
		return nil, errors.New("cashe: the TTL must be at least 1 ms")
	}
	get := &pb.GetRequest{Key: key, Load: proto.Bool(true)}
	if len(tags) > 0 {
		get.LoadTags = &pb.Tags{Names: tags}
	}
	call, cancel := context.WithTimeout(ctx, cacheTimeout)
	defer cancel()
	entry, err := c.KV.Get(call, get)
	if asError(err).Temporary && ended(ctx) == nil {
		c.report(key, "is not cached", err)
		return load(ctx)
	} else if err != nil || entry.Found {
		return entry.GetValue(), err
	}
	value, err := load(ctx)
	if err != nil {
		return nil, err
	}
	call, cancel = context.WithTimeout(ctx, cacheTimeout)
	defer cancel()
	// If the key was invalidated during the query, the token keeps the old value out.
	_, err = c.KV.Set(call, &pb.SetRequest{
		Key:       key,
		Value:     value,
		TtlMs:     proto.Uint64(uint64(ttl.Milliseconds())),
		Tags:      get.LoadTags,
		LoadToken: proto.String(entry.GetLoadToken()),
	})
	if err != nil {
		c.report(key, "is not cached", err)
	}
	return value, nil
}
