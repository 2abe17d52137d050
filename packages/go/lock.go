package cashe

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "cashe/v1"
)

const (
	// A hung node is noticed only after the wait that it was given.
	lockWaitMax  = 5 * time.Second
	renewTimeMax = 30 * time.Second
	releaseTime  = 5 * time.Second
	// How long a failed acquisition may outlast its context.
	cleanUpTime    = time.Second
	lockRetryDelay = 100 * time.Millisecond
)

// Lock is a lock or registration, which a goroutine renews until it is released or lost.
type Lock struct {
	client *Client
	claim  *pb.LockClaim
	ttl    time.Duration
	// held ends when the lock is lost or released, and stopped is closed when renewals have ended.
	held    context.Context
	end     context.CancelFunc
	stopped chan struct{}
	release sync.Once
	// lost may be read once stopped is closed.
	lost bool

	mutex      sync.Mutex
	token      uint64
	validUntil time.Time
}

// Token returns the fencing token. Pass it to the systems that you write to.
func (l *Lock) Token() uint64 {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.token
}

// Done is closed when the lock is lost or released. An outage does not end a registration.
func (l *Lock) Done() <-chan struct{} { return l.held.Done() }

// Held reports whether the key is still valid. Stop working when it is false.
func (l *Lock) Held() bool { return l.held.Err() == nil && l.timeLeft() > 0 }

// Release frees the lock, and returns ErrLockLost if it was lost before. If the cluster cannot be
// reached within five seconds, the lock expires instead.
func (l *Lock) Release() error {
	if l.finish(false); l.lost {
		return ErrLockLost
	}
	return nil
}

// finish releases the lock once. If its client does that, work that is still running has lost it.
func (l *Lock) finish(isClosing bool) {
	l.release.Do(func() {
		isLost := l.claim.Value == nil && (isClosing || l.timeLeft() <= 0)
		l.end()
		<-l.stopped
		l.lost = l.lost || isLost
		l.sendRelease(releaseTime)
		l.client.openLocks.Delete(l)
	})
}

// acquire waits until ctx ends, and starts no further attempt after giveUp, unless that is zero.
func (c *Client) acquire(
	ctx context.Context, claim *pb.LockClaim, ttl time.Duration, giveUp time.Time,
) (*Lock, error) {
	if ttl < time.Millisecond {
		return nil, errors.New("cashe: the TTL must be at least 1 ms")
	}
	owner, err := randomID()
	if err != nil {
		return nil, err
	}
	claim.Owner, claim.TtlMs = owner, uint64(ttl.Milliseconds())
	l := &Lock{client: c, claim: claim, ttl: ttl, stopped: make(chan struct{})}
	for {
		wait, earlier := lockWaitMax, asError(err)
		if !giveUp.IsZero() {
			wait = shorter(wait, time.Until(giveUp))
		}
		if err = l.take(ctx, wait); err == nil && l.timeLeft() < ttl/2 {
			// Retries have used up the validity. The same claim restarts the TTL.
			err = l.take(ctx, 0)
		}
		if err == nil {
			break
		}
		failure := asError(err)
		mayRepeat := failure.Temporary || errors.Is(err, ErrLockHeld)
		if mayRepeat && (giveUp.IsZero() || time.Now().Before(giveUp)) && sleep(ctx, lockRetryDelay) {
			continue
		}
		// A call without a response may have taken the lock.
		if failure.Message != "" && !failure.NotCommitted {
			l.sendRelease(cleanUpTime)
		}
		// The end of the context can cut off a wait for a holder, which is no outage.
		if failure.cause = ended(ctx); failure.cause != nil && errors.Is(earlier, ErrLockHeld) {
			earlier.cause = failure.cause
			return nil, earlier
		}
		return nil, err
	}
	l.held, l.end = context.WithCancel(context.Background())
	c.openLocks.Store(l, nil)
	go l.keep()
	if c.isClosing.Load() {
		l.finish(true)
		return nil, ErrClosed
	}
	return l, nil
}

func (l *Lock) take(ctx context.Context, wait time.Duration) error {
	if wait < 0 {
		wait = 0
	}
	if l.client.isClosing.Load() {
		return ErrClosed
	}
	ctx, cancel := context.WithTimeout(ctx, wait+lockWaitMax)
	defer cancel()
	began, locks, waitMs := time.Now(), l.client.Locks, uint64(wait.Milliseconds())
	var response interface {
		GetToken() uint64
		GetValidMs() uint64
	}
	var err error
	if l.claim.Value == nil {
		response, err = locks.Acquire(ctx, &pb.AcquireRequest{Claim: l.claim, WaitMs: waitMs})
	} else {
		response, err = locks.Register(ctx, &pb.RegisterRequest{Claim: l.claim, WaitMs: waitMs})
	}
	if err == nil {
		l.confirm(response.GetToken(), began, response.GetValidMs())
	}
	return err
}

func (l *Lock) renew() error {
	// The call gives up early and tries the next node, so that a hung node cannot cost the lock.
	ctx, cancel := context.WithTimeout(l.held, shorter(l.renewTime(), l.timeLeft()))
	defer cancel()
	began, token := time.Now(), l.Token()
	response, err := l.client.Locks.Renew(ctx, &pb.RenewRequest{Claim: l.claim, Token: token})
	// Once Held has been false, a late response must not revive the lock.
	if err == nil && l.timeLeft() > 0 {
		l.confirm(token, began, response.ValidMs)
	}
	return err
}

// keep renews the lock, and puts a registration back after an outage.
func (l *Lock) keep() {
	var err error
	for sleep(l.held, l.timeLeft()-l.ttl*2/3) {
		if l.timeLeft() > 0 {
			if err = l.renew(); errors.Is(err, ErrLockLost) && l.timeLeft() > 0 {
				break
			} else if err != nil {
				sleep(l.held, shorter(lockRetryDelay, l.timeLeft()))
			}
		} else if l.claim.Value == nil {
			break
		} else {
			// Release waits for this call, which could otherwise put the key back afterwards.
			err = l.take(context.Background(), 0)
			if errors.Is(err, ErrLockHeld) || errors.Is(err, ErrClosed) {
				break
			} else if err != nil {
				l.client.report(l.claim.Key, "may have expired, and is not back", err)
				sleep(l.held, l.renewTime())
			}
		}
	}
	isLost := l.held.Err() == nil
	l.lost = isLost
	l.end()
	close(l.stopped)
	if isLost {
		l.client.openLocks.Delete(l)
		l.client.report(l.claim.Key, "has ended", lossOf(err))
	}
}

// lossOf returns an ErrLockLost that names the last error of the renewals.
func lossOf(err error) error {
	if err == nil {
		return ErrLockLost
	}
	return fmt.Errorf("%w: %v", ErrLockLost, err)
}

func (l *Lock) sendRelease(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if _, err := l.client.Locks.Release(ctx, &pb.ReleaseRequest{Claim: l.claim}); err != nil {
		l.client.report(l.claim.Key, "is not released, and will expire", err)
	}
}

func (l *Lock) confirm(token uint64, began time.Time, validMs uint64) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.token, l.validUntil = token, began.Add(time.Duration(validMs)*time.Millisecond)
}

func (l *Lock) timeLeft() time.Duration {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return time.Until(l.validUntil)
}

func (l *Lock) renewTime() time.Duration { return shorter(l.ttl/6, renewTimeMax) }
