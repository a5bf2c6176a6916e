package gearmesh

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// Submission is a job before its acceptance. The [Option] with the name of a field describes that field. Middleware may change
// the fields.
type Submission struct {
	Function      string
	Payload       Payload
	ID            string
	Key           string
	Priority      PriorityLevel
	Delay         time.Duration
	At            time.Time
	StartDeadline time.Time
	RunTimeout    time.Duration
	// Retention is nil for the default.
	Retention   *time.Duration
	Retry       RetryPolicy
	Metadata    map[string]string
	Traceparent string
	Unique      UniqueRule
	GroupID     string
	After       []Condition

	namespace string
	// err is the error of the input or of an option.
	err     error
	onEvent func(Event)
	// follower is set if the caller waits for the result.
	follower *follower
}

// SetMetadata adds a pair to Metadata, which may be nil.
func (s *Submission) SetMetadata(name, value string) {
	if s.Metadata == nil {
		s.Metadata = map[string]string{}
	}
	s.Metadata[name] = value
}

// Namespace returns the namespace of the client, while middleware handles the submission.
func (s *Submission) Namespace() string { return s.namespace }

func (s *Submission) apply(options ...Option) {
	for _, option := range options {
		if option != nil {
			option(s)
		}
	}
}

// spec converts the submission. It checks what the conversion would hide, and leaves the limits to the node.
func (s *Submission) spec() (*pb.JobSpec, *Error) {
	c := converter{err: s.err}
	if s.onEvent != nil && s.follower == nil {
		c.fail(errors.New("option OnEvent: only Run reports events; use Client.Watch"))
	}
	spec := &pb.JobSpec{
		Id:            c.text("ID", s.ID),
		Function:      c.text("Function", s.Function),
		Payload:       s.Payload.Data,
		ContentType:   c.text("ContentType", s.Payload.ContentType),
		Metadata:      s.Metadata,
		RunAt:         timestamp(s.At),
		Delay:         c.duration("Delay", s.Delay),
		UniqueKey:     c.text("Unique.Key", s.Unique.Key),
		Retry:         c.retry(s.Retry, s.follower == nil),
		RunTimeout:    c.duration("RunTimeout", s.RunTimeout),
		StartDeadline: timestamp(s.StartDeadline),
		Traceparent:   c.text("Traceparent", s.Traceparent),
		GroupId:       c.text("GroupID", s.GroupID),
	}
	for name, value := range s.Metadata {
		c.text("Metadata", name)
		c.text("Metadata", value)
	}
	switch s.Priority {
	case Normal:
	case High:
		spec.Priority = pb.Priority_PRIORITY_HIGH
	case Low:
		spec.Priority = pb.Priority_PRIORITY_LOW
	default:
		c.fail(fmt.Errorf("option Priority: expected Low, Normal or High, not %d", s.Priority))
	}
	if s.Key != "" {
		spec.Key = new(c.text("Key", s.Key))
	}
	if s.Retention != nil {
		spec.ResultRetention = cmp.Or(c.duration("Retention", *s.Retention), new(durationpb.Duration))
	}
	if rule := s.Unique; rule != (UniqueRule{Key: rule.Key}) {
		spec.Unique = &pb.Unique{
			Scope:    pb.UniqueScope_UNIQUE_SCOPE_LIVE,
			Replace:  rule.Replace,
			MaxDelay: c.duration("Unique.MaxDelay", rule.MaxDelay),
			Window:   c.duration("Unique.Window", rule.Window),
			FromEnd:  rule.WindowFromEnd,
		}
		if rule.OnlyWaiting {
			spec.Unique.Scope = pb.UniqueScope_UNIQUE_SCOPE_WAITING
		}
	}
	for _, after := range s.After {
		if after.On < OnSuccess || after.On > OnUndo {
			c.fail(fmt.Errorf("option After: expected OnSuccess, OnEnd, OnFailure, OnEach or OnUndo, not %d", after.On))
		}
		on := pb.On_ON_SUCCEEDED + pb.On(after.On)
		spec.After = append(spec.After, &pb.After{JobId: c.text("After", after.JobID), GroupId: c.text("After", after.GroupID), On: on})
	}
	if c.err != nil {
		return nil, newError(ErrInvalidField, "%s: %w", s.Function, c.err)
	}
	return spec, nil
}

// converter converts fields, and keeps the first error.
type converter struct{ err error }

func (c *converter) fail(err error) { c.err = cmp.Or(c.err, err) }

func (c *converter) text(field, text string) string {
	c.fail(checkText(field, text))
	return text
}

// duration returns nil for zero. It rejects less than the cluster's resolution, which is usually a number without a unit.
// A Delay may be shorter, because it is often random.
func (c *converter) duration(field string, d time.Duration) *durationpb.Duration {
	if d == 0 {
		return nil
	}
	if d < time.Millisecond && (d < 0 || field != "Delay") {
		c.fail(fmt.Errorf("%s: expected zero or at least 1ms, not %v", field, d))
	}
	return durationpb.New(d)
}

func (c *converter) count(field string, n int) uint32 {
	if n < 0 || int64(n) > math.MaxUint32 {
		c.fail(fmt.Errorf("%s: %d is out of range", field, n))
	}
	return uint32(n)
}

// Bits of RetryPolicy.fallbacks in the protocol.
const (
	fallbackAttempts = 1 << iota
	fallbackInitialBackoff
	fallbackMaxBackoff
	fallbackMultiplier
)

// longRetry is shared by all background jobs without a policy of their own.
var longRetry = new(converter).policy(RetryPolicy{}, true)

func (c *converter) retry(policy RetryPolicy, background bool) *pb.RetryPolicy {
	switch {
	case policy != RetryPolicy{}:
		return c.policy(policy, background)
	case background:
		return longRetry
	default:
		return nil
	}
}

// policy fills the gaps of a background job's policy with values that retry for about a day. They are marked as fallbacks, so the
// defaults of the function replace them.
func (c *converter) policy(p RetryPolicy, background bool) *pb.RetryPolicy {
	if p.Attempts == int(pb.Attempts_ATTEMPTS_AT_MOST_ONCE) {
		c.fail(fmt.Errorf("Retry.Attempts: %d is out of range", p.Attempts))
	}
	if p.AtMostOnce {
		if p.Attempts != 0 && p.Attempts != 1 {
			c.fail(fmt.Errorf("option AtMostOnce: the job has 1 attempt, not %d", p.Attempts))
		}
		p.Attempts = int(pb.Attempts_ATTEMPTS_AT_MOST_ONCE)
	}
	var fallbacks uint32
	if background && p.Attempts == 0 {
		p.Attempts, fallbacks = 36, fallbacks|fallbackAttempts
	}
	if background && p.InitialBackoff == 0 {
		p.InitialBackoff, fallbacks = min(time.Second, cmp.Or(p.MaxBackoff, time.Second)), fallbacks|fallbackInitialBackoff
	}
	if background && p.MaxBackoff == 0 {
		p.MaxBackoff, fallbacks = max(time.Hour, p.InitialBackoff), fallbacks|fallbackMaxBackoff
	}
	if background && p.Multiplier == 0 {
		p.Multiplier, fallbacks = 2, fallbacks|fallbackMultiplier
	}
	policy := &pb.RetryPolicy{
		MaxAttempts:    c.count("Retry.Attempts", p.Attempts),
		MaxBackoff:     c.duration("Retry.MaxBackoff", p.MaxBackoff),
		InitialBackoff: c.duration("Retry.InitialBackoff", p.InitialBackoff),
		Multiplier:     p.Multiplier,
	}
	if p.Jitter != 0 {
		policy.Jitter = new(max(0, p.Jitter))
	}
	if fallbacks != 0 {
		policy.Fallbacks = &fallbacks
	}
	return policy
}

func timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

func timeOf(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}
