package cashe

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
)

const (
	timeoutDefault = 30 * time.Second
	// The cluster keeps an idempotency key for two minutes, so a later attempt could apply again.
	timeoutMax = 90 * time.Second
	// After this long, a node counts as hung. It doubles with each timeout, for calls that are slow.
	firstAttemptTime = 3 * time.Second
	retryDelayMin    = 50 * time.Millisecond
	retryDelayMax    = time.Second
)

// A stream has ended if it misses two heartbeats. Other streams have none.
var silenceMax = map[string]time.Duration{
	"/cashe.v1.KV/Watch":     10 * time.Second,
	"/cashe.v1.KV/Subscribe": 30 * time.Second,
}

// channel sends the stubs' calls.
type channel struct {
	links
	options Options
}

// Invoke tries the nodes in turn. All attempts have one idempotency key, so a write applies once.
func (c *channel) Invoke(
	ctx context.Context, method string, request, response any, options ...grpc.CallOption,
) error {
	wait, timeout, patience := waitOf(request), timeoutMax, firstAttemptTime
	if _, hasDeadline := ctx.Deadline(); !hasDeadline && wait+timeoutDefault < timeoutMax {
		timeout = wait + timeoutDefault
	}
	// Execute can block for a time that only its arguments show, and a deadline ends that wait.
	if method == "/cashe.v1.KV/Execute" {
		patience = timeoutMax
	}
	key, err := randomID()
	if err != nil {
		return err
	}
	ctx = withDefault(ctx, "idempotency-key", key, "cashe-unique-key", "true")
	ctx = withDefault(ctx, "cashe-cut-off", "fail")
	ctx, cancel := context.WithTimeout(withDefault(ctx, "cashe-large-responses", "true"), timeout)
	defer cancel()

	var causes []string
	var failure *Error
	for failures, delay := 1, retryDelayMin; ; failures++ {
		authorized, err := c.options.authorize(ctx)
		if err != nil {
			return err
		}
		var trailer metadata.MD
		link := c.take()
		attempt, cancel := context.WithTimeout(authorized, wait+patience)
		withTrailer := append([]grpc.CallOption{grpc.Trailer(&trailer)}, options...)
		err = link.Invoke(attempt, method, request, response, withTrailer...)
		cancel()
		if err == nil {
			c.release(link)
			return nil
		}
		// A node's outcome describes only the attempt that it has seen.
		mayHaveApplied := failure != nil && !failure.NotCommitted
		failure = errorOf(err, trailer)
		failure.NotCommitted = failure.NotCommitted && !mayHaveApplied
		if failure.Temporary {
			c.leave(link, failure)
		}
		c.release(link)
		if c.isClosed() {
			return ErrClosed
		} else if !failure.Temporary {
			failure.cause = ctx.Err()
			return failure
		}
		causes = append(causes, c.endpoints[link.node]+": "+failure.Message)
		if len(causes) > len(c.endpoints) {
			causes = causes[1:]
		}
		if failure.Code == codes.DeadlineExceeded && patience < timeoutMax {
			patience *= 2
		}
		if failures%len(c.endpoints) == 0 {
			sleep(ctx, delay)
			delay = shorter(2*delay, retryDelayMax)
		}
		if failure.cause = ended(ctx); failure.cause != nil {
			failure.Message = "no node has served the call: " + strings.Join(causes, "; ")
			return failure
		}
	}
}

// NewStream opens a stream at the current node, and does not resume it.
func (c *channel) NewStream(
	ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	ctx, err := c.options.authorize(ctx)
	if err != nil {
		return nil, err
	}
	s := &stream{channel: c, link: c.take(), ctx: ctx, silenceMax: silenceMax[method]}
	ctx, s.cancel = context.WithCancel(ctx)
	if s.ClientStream, err = s.link.NewStream(ctx, desc, method, options...); err != nil {
		err = s.failed(errorOf(err, nil))
		s.end()
		return nil, err
	}
	go func() {
		<-ctx.Done()
		s.end()
	}()
	return s, nil
}

type stream struct {
	grpc.ClientStream
	channel    *channel
	link       *link
	ctx        context.Context
	cancel     context.CancelFunc
	silenceMax time.Duration
}

func (s *stream) RecvMsg(message any) error {
	if s.silenceMax == 0 {
		return s.receive(message)
	}
	silence := make(chan error, 1)
	timer := time.AfterFunc(s.silenceMax, func() {
		silence <- s.failed(&Error{
			Code: codes.DeadlineExceeded, Message: "the node's heartbeats have stopped", Temporary: true,
		})
		s.cancel()
	})
	err := s.receive(message)
	if !timer.Stop() {
		return <-silence
	}
	return err
}

func (s *stream) receive(message any) error {
	err := s.ClientStream.RecvMsg(message)
	if err == nil {
		return nil
	}
	defer s.cancel()
	if err == io.EOF {
		return err
	}
	return s.failed(errorOf(err, s.Trailer()))
}

func (s *stream) end() {
	s.cancel()
	s.channel.release(s.link)
}

func (s *stream) failed(failure *Error) error {
	if s.channel.isClosed() {
		return ErrClosed
	}
	failure.cause = s.ctx.Err()
	if failure.Temporary || failure.Code == codes.ResourceExhausted {
		s.channel.leave(s.link, failure)
	}
	return failure
}

// waitOf returns how long a blocking call may wait at the node.
func waitOf(request any) time.Duration {
	var ms uint64
	switch blocking := request.(type) {
	case interface{ GetWaitMs() uint32 }:
		ms = uint64(blocking.GetWaitMs())
	case interface{ GetWaitMs() uint64 }:
		ms = blocking.GetWaitMs()
	}
	if ms > uint64(timeoutMax.Milliseconds()) {
		return timeoutMax
	}
	return time.Duration(ms) * time.Millisecond
}

// ended is like ctx.Err, which stays nil for a moment after the deadline.
func ended(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done()
	}
	return ctx.Err()
}

// sleep returns false if the context ends first.
func sleep(ctx context.Context, duration time.Duration) bool {
	timer, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	<-timer.Done()
	return ended(ctx) == nil
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

func randomID() (string, error) {
	id := make([]byte, 16)
	if _, err := rand.Read(id); err != nil {
		return "", fmt.Errorf("cashe: %w", err)
	}
	return hex.EncodeToString(id), nil
}
