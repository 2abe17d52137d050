package cashe

import (
	"context"
	"errors"
	"time"

	pb "cashe/v1"
)

const lockTTLDefault = 10 * time.Second

// LockOptions are all optional.
type LockOptions struct {
	// TTL is how long the key outlasts a crashed process; ten seconds by default.
	TTL time.Duration
	// Name is what Locks.GetHolder and Locks.Observe return, such as a candidate's address.
	Name string
}

func (o LockOptions) ttl() time.Duration {
	if o.TTL == 0 {
		return lockTTLDefault
	}
	return o.TTL
}

// Work runs under a lock. Its context ends if the lock is lost.
type Work func(ctx context.Context, token uint64) error

// Lock waits for a lock until the context ends. The lock itself outlasts the context.
func (c *Client) Lock(ctx context.Context, key string, options LockOptions) (*Lock, error) {
	return c.acquire(ctx, &pb.LockClaim{Key: key, Name: options.Name}, options.ttl(), time.Time{})
}

// TryLock is like Lock, but returns ErrLockHeld instead of waiting.
func (c *Client) TryLock(ctx context.Context, key string, options LockOptions) (*Lock, error) {
	return c.acquire(ctx, &pb.LockClaim{Key: key, Name: options.Name}, options.ttl(), time.Now())
}

// WithLock waits for a lock, runs work, and releases the lock. It returns ErrLockLost if the lock
// was lost meanwhile, and otherwise the error of work.
func (c *Client) WithLock(ctx context.Context, key string, options LockOptions, work Work) error {
	_, err := c.hold(ctx, key, options, work)
	return err
}

// Elect runs lead as the leader, and returns its error. If the leadership was lost before lead
// returned, the candidate competes again.
func (c *Client) Elect(ctx context.Context, key string, options LockOptions, lead Work) error {
	for {
		if isLost, err := c.hold(ctx, key, options, lead); !isLost {
			return err
		}
	}
}

// Register keeps the key set until it is released, the client is closed or the process ends. It
// returns ErrLockHeld if another process keeps the key for longer than a crashed one could.
func (c *Client) Register(
	ctx context.Context, key string, value []byte, options LockOptions,
) (*Lock, error) {
	if options.Name != "" {
		return nil, errors.New("cashe: a registration has a value instead of a Name")
	}
	// The copy is never nil, which would stand for a claim without a value.
	claim := &pb.LockClaim{Key: key, Value: append([]byte{}, value...)}
	return c.acquire(ctx, claim, options.ttl(), time.Now().Add(options.ttl()*3/2))
}

func (c *Client) hold(
	ctx context.Context, key string, options LockOptions, work Work,
) (isLost bool, err error) {
	lock, err := c.Lock(ctx, key, options)
	if err != nil {
		return false, err
	}
	// Deferred, so that a panic in work does not leave the lock renewing itself.
	defer func() {
		if isLost = lock.Release() != nil; isLost {
			err = ErrLockLost
		}
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		<-lock.Done()
		cancel()
	}()
	return false, work(ctx, lock.Token())
}
