package gearmesh

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// Reason classifies an [Error]. Test for one with errors.Is.
type Reason string

func (r Reason) Error() string { return "gearmesh: " + string(r) }

// Reasons that the cluster returns. The manual explains them in reference/errors.md. Later releases may add others.
const (
	ErrInvalidField     Reason = "INVALID_FIELD"
	ErrPayloadTooLarge  Reason = "PAYLOAD_TOO_LARGE"
	ErrLimitReached     Reason = "LIMIT_REACHED"
	ErrNotFound         Reason = "NOT_FOUND"
	ErrIDReused         Reason = "ID_REUSED"
	ErrIDTooOld         Reason = "ID_TOO_OLD"
	ErrIDInFuture       Reason = "ID_IN_FUTURE"
	ErrLeaseLost        Reason = "LEASE_LOST"
	ErrWrongState       Reason = "WRONG_STATE"
	ErrUnauthenticated  Reason = "UNAUTHENTICATED"
	ErrPermissionDenied Reason = "PERMISSION_DENIED"
)

// Reasons that arise in the SDK.
const (
	// ErrTimedOut means that the deadline of the context or [Config.Timeout] has passed.
	ErrTimedOut Reason = "TIMED_OUT"
	// ErrAborted means that the context was cancelled.
	ErrAborted Reason = "ABORTED"
	// ErrClosed means that the client was closed.
	ErrClosed Reason = "CLOSED"
	// ErrInvalidResult means that a job has succeeded, but its result could not be sent, or does not fit the type of its reader.
	ErrInvalidResult Reason = "INVALID_RESULT"
	// ErrTLS means that the TLS settings do not fit any endpoint.
	ErrTLS Reason = "TLS"
)

const (
	errConnectionLost Reason = "CONNECTION_LOST"
	errOutcomeUnknown Reason = "OUTCOME_UNKNOWN"
	errSessionUnknown Reason = "SESSION_UNKNOWN"
	errDataLoss       Reason = "DATA_LOSS"
	errOther          Reason = "OTHER"
)

// Status codes of gRPC.
const (
	codeCancelled        = 1
	codeUnknown          = 2
	codeDeadlineExceeded = 4
	codePermissionDenied = 7
	codeUnimplemented    = 12
	codeInternal         = 13
	codeUnavailable      = 14
	codeUnauthenticated  = 16
)

// Error is the failure of a call. A job that has ended without success is a [JobError] instead.
type Error struct {
	Reason  Reason
	Message string
	// OutcomeUnknown is true if the call may have taken effect, or may still do so.
	OutcomeUnknown bool
	// JobID is the id with which a submission was sent. Pass it to [ID] to repeat the submission without creating a second job.
	JobID string
	// Metadata holds details from the cluster, for example "limit" and "value" for [ErrLimitReached].
	Metadata map[string]string
	// Fields lists the invalid fields of the request.
	Fields []string
	// RetryAfter is the delay that the cluster suggests before a retry. Zero: none.
	RetryAfter time.Duration

	code  int32
	cause error
}

func (e *Error) Error() string { return fmt.Sprintf("gearmesh: %s (%s)", e.Message, string(e.Reason)) }

// Is reports whether target is the reason of the error.
func (e *Error) Is(target error) bool { return target == e.Reason }

// Unwrap returns the cause, for example context.DeadlineExceeded.
func (e *Error) Unwrap() error { return e.cause }

// temporary reports whether another node may accept the same call. A node gives up shortly before the deadline; the call
// continues until its context ends, so that its error is always [ErrTimedOut].
func (e *Error) temporary() bool {
	return e.code == codeUnavailable || e.code == codeDeadlineExceeded || e.Reason == errConnectionLost || e.Reason == errOutcomeUnknown
}

func (e *Error) deniesAccess() bool {
	return e.Reason == ErrUnauthenticated || e.Reason == ErrPermissionDenied
}

func (e *Error) limit() string { return e.Metadata["limit"] }

func (e *Error) withOutcome(unknown bool) *Error {
	copied := *e
	copied.OutcomeUnknown = unknown
	return &copied
}

func newError(reason Reason, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Reason: reason, Message: err.Error(), cause: errors.Unwrap(err)}
}

// plain converts to the interface without turning a nil pointer into an error.
func plain(err *Error) error {
	if err == nil {
		return nil
	}
	return err
}

func closedError() *Error { return newError(ErrClosed, "the client is closed") }

func connectionLost(format string, args ...any) *Error {
	// The cause is not wrapped: a caller must not mistake the time limit of a connection for that of its call.
	return &Error{Reason: errConnectionLost, Message: fmt.Sprintf(format, args...), OutcomeUnknown: true}
}

// endedError describes the end of a context. last is the latest obstacle of the call, or nil.
func endedError(ctx context.Context, last *Error) *Error {
	cause := context.Cause(ctx)
	if ctx.Err() == context.DeadlineExceeded || cause == context.DeadlineExceeded {
		return timedOut(last)
	}
	err := newError(ErrAborted, "the call was cancelled: %w", cause)
	err.cause = errors.Join(cause, context.Canceled)
	return err
}

func timedOut(last *Error) *Error {
	err := &Error{Reason: ErrTimedOut, Message: "the call has timed out", cause: context.DeadlineExceeded}
	if last != nil {
		err.Message += ": " + last.Message
	}
	return err
}

// statusError converts a status from a trailer or from a single result.
func statusError(status *pb.Status) *Error {
	err := &Error{Reason: errOther, Message: status.Message, OutcomeUnknown: true, code: status.Code}
	for _, detail := range status.Details {
		is := func(name string, message proto.Message) bool {
			return strings.HasSuffix(detail.TypeUrl, "/google.rpc."+name) && proto.Unmarshal(detail.Value, message) == nil
		}
		if info := new(pb.ErrorInfo); is("ErrorInfo", info) && info.Domain == "gearmesh" {
			err.Reason, err.Metadata = Reason(info.Reason), info.Metadata
			err.OutcomeUnknown = info.Metadata["outcome"] == "UNKNOWN"
		} else if retry := new(pb.RetryInfo); is("RetryInfo", retry) {
			err.RetryAfter = retry.RetryDelay.AsDuration()
		} else if bad := new(pb.BadRequest); is("BadRequest", bad) {
			for _, violation := range bad.FieldViolations {
				err.Fields = append(err.Fields, violation.Field)
			}
		}
	}
	if err.Reason != errOther {
		return err
	}
	// Without ErrorInfo, the status comes from a proxy or from the gRPC library of the node, possibly after the change.
	switch status.Code {
	case codeUnavailable, codeInternal, codeCancelled, codeUnknown, codeDeadlineExceeded:
		return connectionLost("the connection was lost: %s", status.Message)
	case codeUnimplemented:
		// With this message, the node runs a release that lacks the method.
		err.OutcomeUnknown = !strings.HasPrefix(status.Message, "The server does not implement the method")
	case codeUnauthenticated:
		err.Reason = ErrUnauthenticated
	case codePermissionDenied:
		err.Reason = ErrPermissionDenied
	}
	return err
}

// JobError describes a job or an attempt that has ended without success.
type JobError struct {
	JobID string
	// State is the state of the job afterwards. It is not terminal if another attempt follows.
	State State
	// Code comes from the handler, or is a code of the cluster such as TIMEOUT, WORKER_LOST, CANCELLED, EXPIRED or SKIPPED.
	Code    string
	Message string
	Stack   string
	Details []byte
}

func (e *JobError) Error() string {
	return fmt.Sprintf("gearmesh: job %s: %s: %s", e.JobID, e.Code, e.Message)
}

func jobError(id string, state pb.JobState, err *pb.JobError) *JobError {
	if err == nil {
		return nil
	}
	return &JobError{JobID: id, State: stateOf(state), Code: err.Code, Message: err.Message, Stack: err.Stack, Details: err.Details}
}
