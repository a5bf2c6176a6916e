package gearmesh

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Option sets a property of a job. Of two options for the same property, the later one applies. A nil option has no effect.
type Option func(*Submission)

// ID sets the id of the job: a ULID with the current time. A repeated submission with the same id and content returns the
// existing job. By default, the client creates the id.
func ID(id string) Option {
	return func(s *Submission) { s.ID = s.required("ID", id) }
}

// Key names the party for whom the job runs, for example a tenant. Keys share the workers fairly, and can have their own limits.
func Key(key string) Option {
	return func(s *Submission) { s.Key = key }
}

// PriorityLevel orders the queue of a function.
type PriorityLevel int

// All queued jobs of a higher priority start before those of a lower one.
const (
	Low    PriorityLevel = -1
	Normal PriorityLevel = 0
	High   PriorityLevel = 1
)

// Priority sets the priority of the job.
func Priority(level PriorityLevel) Option {
	return func(s *Submission) { s.Priority = level }
}

// Delay sets the shortest time between the acceptance and the start of the job. It replaces [At].
func Delay(delay time.Duration) Option {
	return func(s *Submission) { s.Delay, s.At = delay, time.Time{} }
}

// At sets the earliest start of the job. It replaces [Delay].
func At(start time.Time) Option {
	return func(s *Submission) { s.Delay, s.At = 0, start }
}

// StartDeadline sets the time at which the job expires if no attempt has begun.
func StartDeadline(deadline time.Time) Option {
	return func(s *Submission) { s.StartDeadline = deadline }
}

// RunTimeout limits the duration of each attempt.
func RunTimeout(timeout time.Duration) Option {
	return func(s *Submission) { s.RunTimeout = timeout }
}

// Retention sets the time for which the job and its result are kept after its end. Zero: they are not kept.
// It never shortens the retention of a failure.
func Retention(retention time.Duration) Option {
	return func(s *Submission) { s.Retention = &retention }
}

// RetryPolicy sets the number of attempts of a job, and the backoff between them. A zero field keeps its default.
type RetryPolicy struct {
	// Attempts includes the first attempt, so 1 disables retries.
	Attempts       int
	InitialBackoff time.Duration
	MaxBackoff     time.Duration
	// Multiplier is the factor from one backoff to the next.
	Multiplier float64
	// Jitter is the random variation of a backoff, as a fraction up to 1. A negative value disables the variation.
	Jitter float64
	// AtMostOnce is described at [AtMostOnce].
	AtMostOnce bool
}

// Retry sets the fields of the retry policy that are not zero.
func Retry(policy RetryPolicy) Option {
	return func(s *Submission) {
		s.Retry = RetryPolicy{
			Attempts:       cmp.Or(policy.Attempts, s.Retry.Attempts),
			InitialBackoff: cmp.Or(policy.InitialBackoff, s.Retry.InitialBackoff),
			MaxBackoff:     cmp.Or(policy.MaxBackoff, s.Retry.MaxBackoff),
			Multiplier:     cmp.Or(policy.Multiplier, s.Retry.Multiplier),
			Jitter:         cmp.Or(policy.Jitter, s.Retry.Jitter),
			AtMostOnce:     policy.AtMostOnce || s.Retry.AtMostOnce,
		}
	}
}

// Attempts sets the largest number of attempts, including the first.
func Attempts(attempts int) Option {
	return func(s *Submission) {
		if s.Retry.Attempts = attempts; attempts < 1 {
			s.err = fmt.Errorf("option Attempts: expected at least 1, not %d", attempts)
		}
	}
}

// AtMostOnce prevents a second start. The job has one attempt, and fails if that is interrupted, for example by a deploy.
func AtMostOnce() Option { return Retry(RetryPolicy{AtMostOnce: true}) }

// Metadata adds a pair for the worker and for operators.
func Metadata(name, value string) Option {
	return func(s *Submission) { s.SetMetadata(name, value) }
}

// Traceparent sets the W3C trace context of the job. The package gearmeshotel takes it from the context instead.
func Traceparent(header string) Option {
	return func(s *Submission) { s.Traceparent = header }
}

// UniqueRule decides whether a submission joins another job of its function instead of creating one. With only Key, it joins an
// unfinished job. [Debounce], [Throttle] and [IdempotencyKey] set common combinations.
type UniqueRule struct {
	Key string
	// OnlyWaiting excludes a running job. The new job then starts after its end.
	OnlyWaiting bool
	// Replace gives a waiting job the input, metadata and start time of the submission.
	Replace bool
	// MaxDelay limits how long Replace postpones a job, counted from its acceptance. Zero: no limit.
	MaxDelay time.Duration
	// Window is the time after the acceptance of a job in which submissions join it, even if it has ended.
	Window time.Duration
	// WindowFromEnd makes Window begin at the end of the job.
	WindowFromEnd bool
}

// Unique sets the rule for joining another job. It replaces [UniqueKey], [Debounce], [Throttle] and [IdempotencyKey], as each of
// these replaces the others.
func Unique(rule UniqueRule) Option { return unique("Unique", rule) }

// UniqueKey joins an unfinished job of the function that has the same key.
func UniqueKey(key string) Option { return unique("UniqueKey", UniqueRule{Key: key}) }

// Debounce runs one job with the latest input after the submissions with this key have paused for quiet, and at the latest after
// maxDelay. A maxDelay of zero means no limit.
func Debounce(key string, quiet, maxDelay time.Duration) Option {
	rule := unique("Debounce", UniqueRule{Key: key, OnlyWaiting: true, Replace: true, MaxDelay: maxDelay})
	return func(s *Submission) { s.apply(rule, Delay(quiet)) }
}

// Throttle creates at most one job with this key in each period. Further submissions join that job.
func Throttle(key string, period time.Duration) Option {
	if period <= 0 {
		return func(s *Submission) { s.err = fmt.Errorf("option Throttle: expected a positive period, not %v", period) }
	}
	return unique("Throttle", UniqueRule{Key: key, Window: period})
}

// IdempotencyKey creates at most one job with this key within 24 hours.
func IdempotencyKey(key string) Option {
	return unique("IdempotencyKey", UniqueRule{Key: key, Window: 24 * time.Hour})
}

func unique(option string, rule UniqueRule) Option {
	return func(s *Submission) {
		s.required(option, rule.Key)
		s.Unique = rule
	}
}

// InGroup makes the job a member of a group.
func InGroup(groupID string) Option {
	return func(s *Submission) { s.GroupID = s.required("InGroup", groupID) }
}

// Ending is the end of a predecessor for which a job waits. If that end has become impossible, the job is cancelled with the code
// SKIPPED or NOT_NEEDED.
type Ending int

const (
	// OnSuccess waits until the job, or each member of the group, has succeeded.
	OnSuccess Ending = iota
	// OnEnd waits until the job or group has ended in any way.
	OnEnd
	// OnFailure waits until the job, or the first member of the group, has failed, has expired or was cancelled.
	OnFailure
	// OnEach waits for the success of a job whose result is a list. In place of the waiting job, its group then gets one job for
	// each element, with the element as its input. It needs [InGroup].
	OnEach
	// OnUndo is like OnFailure. Once the waiting job has started, the predecessor cannot be retried.
	OnUndo
)

// Condition names one predecessor: a job or a group.
type Condition struct {
	JobID, GroupID string
	On             Ending
}

// After makes the job wait for other jobs, in addition to its other conditions.
func After(on Ending, jobIDs ...string) Option {
	jobIDs = slices.Clone(jobIDs)
	return func(s *Submission) {
		for _, id := range jobIDs {
			s.After = append(s.After, Condition{JobID: s.required("After", id), On: on})
		}
	}
}

// AfterGroup makes the job wait for a group, in addition to its other conditions.
func AfterGroup(on Ending, groupID string) Option {
	return func(s *Submission) {
		s.After = append(s.After, Condition{GroupID: s.required("AfterGroup", groupID), On: on})
	}
}

// OnEvent makes [Definition.Run] report the events of the job, for example its progress. Run calls the function in the goroutine
// of its caller. Other submissions reject this option: use [Client.Watch].
func OnEvent(observe func(Event)) Option {
	return func(s *Submission) { s.onEvent = observe }
}

// required records an error for an empty argument, with which the job would run without its rule.
func (s *Submission) required(option, value string) string {
	if value == "" {
		s.err = errors.New("option " + option + ": expected a string that is not empty")
	}
	return value
}
