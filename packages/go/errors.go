package cashe

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Test for these with errors.Is.
var (
	// ErrLockHeld means that the lock still had another holder when the wait ended.
	ErrLockHeld = errors.New("cashe: the lock is held")
	// ErrLockLost means that the lock has expired, or that its key was deleted or overwritten.
	ErrLockLost = errors.New("cashe: the lock was lost")
	// ErrClosed means that the client is closed.
	ErrClosed = errors.New("cashe: the client is closed")
)

// Error is a failed call. If its context has ended, it wraps the context's error.
type Error struct {
	Code    codes.Code
	Message string
	// Reason is the most specific cause, such as WRONGTYPE. It is empty if no node has responded.
	Reason string
	// NotCommitted is true if a write has certainly had no effect.
	NotCommitted bool
	// Temporary is true if the cause is an outage, a timeout or an overload.
	Temporary bool
	cause     error
}

func (e *Error) Error() string { return fmt.Sprintf("cashe: %s: %s", e.Code, e.Message) }

func (e *Error) Unwrap() error { return e.cause }

func (e *Error) Is(target error) bool {
	return target == ErrLockHeld && e.Reason == "LOCK_HELD" ||
		target == ErrLockLost && e.Reason == "LOCK_LOST"
}

// GRPCStatus lets status.Code read the error.
func (e *Error) GRPCStatus() *status.Status { return status.New(e.Code, e.Message) }

func errorOf(err error, trailer metadata.MD) *Error {
	value := func(name string) string { return append(trailer.Get(name), "")[0] }
	failure := status.Convert(err)
	code := failure.Code()
	return &Error{
		Code:         code,
		Message:      failure.Message(),
		Reason:       value("cashe-reason"),
		NotCommitted: value("cashe-outcome") == "not_committed",
		Temporary: code == codes.Unavailable || code == codes.DeadlineExceeded ||
			value("cashe-temporary") == "true",
	}
}

// asError returns an empty Error if err is not a failed call.
func asError(err error) *Error {
	failure := &Error{}
	errors.As(err, &failure)
	return failure
}
