package gearmesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/types/known/durationpb"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const (
	codeError = "ERROR"
	codePanic = "PANIC"

	codeTextMax    = 255
	messageTextMax = 4 << 10
	stackTextMax   = 16 << 10
	delayMax       = 365 * 24 * time.Hour
)

// ErrRelease is returned by a handler to put its job back into the queue without counting the attempt. The job may be assigned
// again at once, also to this worker. A job with [AtMostOnce] fails instead.
var ErrRelease = errors.New("gearmesh: the handler has released the job")

// ErrStopping is the cause with which the context of a handler ends after [WorkerConfig.StopTimeout]. The job returns to its queue,
// unless a handler that has never observed its context succeeds within 5 s.
var ErrStopping = errors.New("gearmesh: the worker stops")

// CancelledError is the cause with which the context of a handler ends if its job is cancelled.
type CancelledError struct {
	Reason string
	// Deadline is the end of the lease. If the handler succeeds before it, the job succeeds.
	Deadline time.Time
}

func (e *CancelledError) Error() string {
	return strings.TrimSuffix("gearmesh: the job was cancelled: "+e.Reason, ": ")
}

// Failure is an error with which a handler controls the failure of its attempt. It may be wrapped.
type Failure struct {
	Err error
	// Code identifies the error for programs and in the dashboard. Default: the name of the first exported type in the chain of
	// Err, or else "ERROR".
	Code string
	// Permanent fails the job without further attempts.
	Permanent bool
	// RetryAfter replaces the backoff before the next attempt, unless it is zero.
	RetryAfter time.Duration
	// PauseKey also keeps the other jobs with the key of this job from starting during RetryAfter.
	PauseKey bool
	// PauseLimit does the same for all jobs of the [SharedLimit] of the function.
	PauseLimit bool
	// Details are stored with the error, unless they exceed the cluster's limit for payloads in messages.
	Details []byte

	stack string
}

func (f *Failure) Error() string {
	if f.Err == nil {
		return cmp.Or(f.Code, "the handler has failed")
	}
	return f.Err.Error()
}

func (f *Failure) Unwrap() error { return f.Err }

// Permanent marks an error that a retry would not resolve. It returns nil for nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &Failure{Err: err, Permanent: true, stack: callers()}
}

// RetryAfter sets the delay before the next attempt after an error. The attempt also fails if err is nil: see [RetryOnError].
func RetryAfter(delay time.Duration, err error) error {
	if err == nil {
		const cause = "RetryAfter fails the attempt even for a nil error; if nil means success, call RetryOnError instead"
		err = &Failure{Code: "RETRY_AFTER", Err: fmt.Errorf("retry after %v: %s", delay, cause)}
	}
	return &Failure{Err: err, RetryAfter: max(delay, time.Millisecond), stack: callers()}
}

// RetryOnError is like [RetryAfter], but returns nil for nil, as in RetryOnError(time.Minute, send()).
func RetryOnError(delay time.Duration, err error) error {
	if err == nil {
		return nil
	}
	return &Failure{Err: err, RetryAfter: max(delay, time.Millisecond), stack: callers()}
}

// SnoozeError is returned by a handler to run its job again after a delay, without counting the attempt.
type SnoozeError struct {
	Delay time.Duration
	// PauseKey also keeps the other jobs with the key of this job from starting during the delay.
	PauseKey bool
	// PauseLimit does the same for all jobs of the [SharedLimit] of the function.
	PauseLimit bool
}

func (e *SnoozeError) Error() string { return fmt.Sprintf("gearmesh: snooze for %v", e.Delay) }

// Snooze returns a [SnoozeError].
func Snooze(delay time.Duration) error { return &SnoozeError{Delay: delay} }

// recovering turns a panic into an error.
func recovering(next HandlerFunc) HandlerFunc {
	return func(ctx context.Context, job *Assignment) (err error) {
		defer func() {
			if value := recover(); value != nil {
				err = panicFailure(value)
			}
		}()
		return next(ctx, job)
	}
}

// panicFailure must be called by a deferred function. The value is nil after runtime.Goexit.
func panicFailure(value any) *Failure {
	if value == nil {
		value = "runtime.Goexit was called"
	}
	return &Failure{Code: codePanic, Err: fmt.Errorf("panic: %v", value), stack: callers()}
}

// sdkPrefix begins the names of the functions of this package.
var sdkPrefix = reflect.TypeFor[Failure]().PkgPath() + "."

// callers returns the frames of the application. It omits arguments and goroutine numbers, because the cluster stores equal
// stacks only once.
func callers() string {
	var text strings.Builder
	counters := make([]uintptr, 100)
	frames := runtime.CallersFrames(counters[:runtime.Callers(2, counters)])
	for more := true; more; {
		var frame runtime.Frame
		if frame, more = frames.Next(); !strings.HasPrefix(frame.Function, sdkPrefix) && !strings.HasPrefix(frame.Function, "runtime.") {
			fmt.Fprintf(&text, "%s\n\t%s:%d\n", frame.Function, frame.File, frame.Line)
		}
	}
	return text.String()
}

// outcomeOf converts the error of a handler. ended is the cause with which its context has ended, or nil.
func outcomeOf(err, ended error, hasKey bool) *pb.JobOutcome {
	failure, stack := describe(err)
	if errors.Is(err, ErrRelease) && !failure.Permanent {
		return &pb.JobOutcome{Kind: pb.OutcomeKind_OUTCOME_KIND_RELEASE, Reason: fitText(err.Error(), messageTextMax)}
	}
	outcome := &pb.JobOutcome{Kind: pb.OutcomeKind_OUTCOME_KIND_FAIL}
	postpone := func(delay time.Duration, pauseKey, pauseLimit bool) {
		outcome.RetryAfter = durationpb.New(min(max(delay, 0), delayMax))
		if pauseLimit {
			outcome.PauseLimit = outcome.RetryAfter
		}
		if pauseKey && hasKey {
			outcome.PauseKey = outcome.RetryAfter
		}
	}
	if snooze, ok := errors.AsType[*SnoozeError](err); ok && !failure.Permanent {
		outcome.Kind = pb.OutcomeKind_OUTCOME_KIND_SNOOZE
		postpone(snooze.Delay, snooze.PauseKey, snooze.PauseLimit)
		if waits, ok := errors.AsType[*suspension](err); ok {
			outcome.Suspension = &pb.Suspension{Steps: waits.steps}
		}
		return outcome
	}
	if _, ok := ended.(*CancelledError); ok {
		failure.Code, failure.Permanent = "CANCELLED", true
	} else if ended == context.DeadlineExceeded {
		failure.Code = "TIMEOUT"
	}
	if failure.RetryAfter != 0 {
		postpone(failure.RetryAfter, failure.PauseKey, failure.PauseLimit)
	}
	code := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, failure.Code)
	outcome.Retryable = !failure.Permanent && !errors.Is(err, ErrPayloadTooLarge)
	outcome.Error = &pb.JobError{
		Code:    fitText(code, codeTextMax),
		Message: fitText(err.Error(), messageTextMax),
		Stack:   fitText(stack, stackTextMax),
		Details: failure.Details,
	}
	return outcome
}

// describe merges the failures in the chain of an error, of which the outer ones take precedence. Plain errors have no stack, so
// the text then lists the types of the chain.
func describe(err error) (merged Failure, stack string) {
	var types []string
	var typeName string
	for queue := []error{err}; len(queue) > 0 && len(types) < 10_000; queue = queue[1:] {
		link := queue[0]
		if link == nil {
			continue
		}
		types = append(types, fmt.Sprintf("%T", link))
		switch link := link.(type) {
		case *Failure:
			merged.Code, merged.stack = cmp.Or(merged.Code, link.Code), cmp.Or(link.stack, merged.stack)
			merged.Permanent = merged.Permanent || link.Permanent
			if merged.RetryAfter == 0 {
				merged.RetryAfter, merged.PauseKey, merged.PauseLimit = link.RetryAfter, link.PauseKey, link.PauseLimit
			}
			if merged.Details == nil {
				merged.Details = link.Details
			}
		case *Error:
			typeName = cmp.Or(typeName, string(link.Reason))
		case fmt.Formatter:
			// Libraries that record stacks print them with this verb.
			stack = cmp.Or(stack, fmt.Sprintf("%+v", link))
		}
		if _, own := link.(*Failure); !own {
			typeName = cmp.Or(typeName, exportedName(link))
		}
		switch link := link.(type) {
		case interface{ Unwrap() error }:
			queue = append(queue, link.Unwrap())
		case interface{ Unwrap() []error }:
			queue = append(queue, link.Unwrap()...)
		}
	}
	merged.Code = cmp.Or(merged.Code, typeName, codeError)
	return merged, cmp.Or(stack, merged.stack, strings.Join(types, "\ncaused by "))
}

// exportedName returns the name of the type of an error, for example "PathError", or "" if the type is not exported.
func exportedName(err error) string {
	t := reflect.TypeOf(err)
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	name := t.Name()
	if name == "" || !unicode.IsUpper([]rune(name)[0]) {
		return ""
	}
	if name == "Error" {
		// The name alone would not tell url.Error from exec.Error.
		return t.String()
	}
	return name
}
