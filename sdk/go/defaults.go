package gearmesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/types/known/durationpb"

	"gearmesh.invalid/sdk/go/internal/pb"
)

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

// offer returns the option that sends the options of a definition to the cluster, which fills in what a job leaves unset.
func (s *Submission) offer(onFailure string) HandleOption {
	return func(h *handler) {
		retry := s.Retry
		if retry.AtMostOnce {
			h.offer.AtMostOnce, retry.AtMostOnce, retry.Attempts = new(true), false, 0
		}
		policy := &pb.WorkerPolicy{
			Retry:      h.fields.retry(retry, false),
			RunTimeout: h.fields.duration("RunTimeout", s.RunTimeout),
			OnFailure:  h.fields.text("OnFailure", onFailure),
		}
		if s.Retention != nil {
			policy.ResultRetention = cmp.Or(h.fields.duration("Retention", *s.Retention), new(durationpb.Duration))
		}
		if policy.Retry != nil || policy.RunTimeout != nil || policy.ResultRetention != nil || onFailure != "" {
			h.offer.Policy = policy
		}
	}
}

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
		job.worker.log.Warn("gearmesh: a job was submitted without options of its definition ("+strings.Join(options, ", ")+"): "+cure,
			"function", m.Function, "job", m.JobId)
	}
	if unset := m.GetUnsetOptions() & c.bits; unset != 0 {
		c.stored.Do(func() {
			var options []string
			for bit, name := range storedOptions {
				if unset>>bit&1 != 0 {
					options = append(options, name)
				}
			}
			warn("upgrade the cluster to feature level 11, and then restart this worker", options)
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
