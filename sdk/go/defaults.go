package gearmesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/types/known/durationpb"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// AnyDefinition is a [Definition] with any input and result.
type AnyDefinition interface {
	Name() string
	fixed() *Submission
}

// DeclareDefaults stores the retries, the run timeout and the retention of definitions as the defaults of their functions. They
// then also apply to jobs that are submitted by name, from any language. Options from [Definition.With] are not stored.
//
// Call it at each deployment: it replaces the previous declaration. Defaults that an operator has set stay in force, and cause a
// warning. It needs the role operator and feature level 10.
func (c *Client) DeclareDefaults(ctx context.Context, definitions ...AnyDefinition) error {
	var requests []*pb.DeclareQueueDefaultsRequest
	for _, d := range definitions {
		defaults, err := d.fixed().defaults()
		if err = cmp.Or(err, checkText("name", d.Name())); err != nil {
			return newError(ErrInvalidField, "%s: %w", d.Name(), err)
		}
		requests = append(requests, &pb.DeclareQueueDefaultsRequest{Namespace: c.pool.namespace, Function: d.Name(), Defaults: defaults})
	}
	for _, request := range requests {
		response := new(pb.DeclareQueueDefaultsResponse)
		if err := c.call(ctx, "QueueService/DeclareQueueDefaults", request, response, needsLevel10); err != nil {
			return err
		}
		if len(response.Overridden) > 0 {
			slog.Warn("gearmesh: defaults that were set by hand override a definition: remove them with 'gearmesh queues defaults NAME --reset'",
				"function", request.Function, "options", strings.Join(response.Overridden, ", "))
		}
	}
	return nil
}

// fixed returns the options that do not depend on an input.
func (d *Definition[In, Out]) fixed() *Submission {
	s := &Submission{Function: d.name}
	for _, option := range d.defaults {
		s.try(func() { s.apply(option) })
	}
	return s
}

// try records a panic as the error. An option of the application may need something that only a real submission has.
func (s *Submission) try(change func()) {
	defer func() {
		if cause := recover(); cause != nil {
			s.err = fmt.Errorf("an option has panicked: %v", cause)
		}
	}()
	change()
}

// defaults returns the options that the cluster can store.
func (s *Submission) defaults() (*pb.QueueDefaults, error) {
	c := converter{err: s.err}
	retry := c.policy(s.Retry, false)
	defaults := &pb.QueueDefaults{
		InitialBackoff: retry.InitialBackoff,
		MaxBackoff:     retry.MaxBackoff,
		Jitter:         retry.Jitter,
		RunTimeout:     c.duration("RunTimeout", s.RunTimeout),
	}
	if s.Retry.AtMostOnce {
		defaults.AtMostOnce = new(true)
	} else if retry.MaxAttempts != 0 {
		defaults.MaxAttempts = &retry.MaxAttempts
	}
	if retry.Multiplier != 0 {
		defaults.Multiplier = &retry.Multiplier
	}
	if s.Retention != nil {
		defaults.Retention = cmp.Or(c.duration("Retention", *s.Retention), new(durationpb.Duration))
		defaults.FailedRetention = defaults.Retention
	}
	return defaults, c.err
}

// handleOnce is the HandleOption of a definition with AtMostOnce.
func handleOnce(h *handler) { h.offer.AtMostOnce = new(true) }

// secondStart replaces the middleware and the handler of a job that must not start again.
func secondStart(context.Context, *Assignment) error {
	err := errors.New("the handler must not start twice, and an earlier attempt has begun: check its effects before a retry")
	return &Failure{Code: "INTERRUPTED", Permanent: true, Err: err}
}

// storedOptions has the names of the bits of Assignment.unset_options.
var storedOptions = [...]string{"Attempts", "InitialBackoff", "MaxBackoff", "Multiplier", "Jitter", "RunTimeout", "Retention"}

// optionCheck warns of jobs that lack options of their definition, because they were submitted by name.
type optionCheck[In, Out any] struct {
	definition *Definition[In, Out]
	// bits has those of storedOptions that the definition sets.
	bits        uint32
	stored, own sync.Once
	// Derived options run code of the application, so only the first job without a priority or a unique key is examined.
	sawNormal, sawKeyless atomic.Bool
}

func newOptionCheck[In, Out any](d *Definition[In, Out], s *Submission) *optionCheck[In, Out] {
	c, r := &optionCheck[In, Out]{definition: d}, s.Retry
	for bit, isSet := range [...]bool{
		r.Attempts != 0 && !r.AtMostOnce, r.InitialBackoff != 0, r.MaxBackoff != 0, r.Multiplier != 0, r.Jitter != 0,
		s.RunTimeout != 0, s.Retention != nil,
	} {
		if isSet {
			c.bits |= 1 << bit
		}
	}
	return c
}

func (c *optionCheck[In, Out]) examine(job *Job[In]) {
	m := job.wire
	warn := func(cure string, options []string) {
		job.worker.log.Warn("gearmesh: a job was submitted without options of its definition: "+cure,
			"function", m.Function, "job", m.JobId, "options", strings.Join(options, ", "))
	}
	if unset := m.GetUnsetOptions() & c.bits; unset != 0 {
		c.stored.Do(func() {
			var options []string
			for bit, name := range storedOptions {
				if unset>>bit&1 != 0 {
					options = append(options, name)
				}
			}
			warn("store them for all submitters with Client.DeclareDefaults", options)
		})
	}
	isNormal, isKeyless := m.Priority == pb.Priority_PRIORITY_NORMAL, m.UniqueKey == ""
	firstNormal, firstKeyless := isNormal && !c.sawNormal.Swap(true), isKeyless && !c.sawKeyless.Swap(true)
	if !firstNormal && !firstKeyless {
		return
	}
	s := c.definition.fixed()
	for _, derive := range c.definition.derived {
		s.try(func() { s.apply(derive(job.Input)) })
	}
	var options []string
	if isNormal && s.Priority != Normal {
		options = append(options, "Priority")
	}
	if isKeyless && s.Unique.Key != "" {
		options = append(options, "unique key")
	}
	if options != nil {
		c.own.Do(func() { warn("pass them in each submission by name", options) })
	}
}
