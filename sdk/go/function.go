package gearmesh

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Definition describes a function with its input and result types. It holds no connection.
//
// Inputs, results and checkpoints travel as JSON, with these exceptions: []byte and [Payload] pass through, struct{} stands for
// no content, and a string accepts content of another type than JSON as it is. If an input or result has a method
// Validate() error, both its sender and its receiver call it.
//
// A value that would arrive changed is rejected, for example one with an unexported field or a time.Duration. A job with such a
// result still succeeds, and each reader of the result gets [ErrInvalidResult].
type Definition[In, Out any] struct {
	name     string
	defaults []Option
	derived  []func(In) Option
	// onFailure is the name of the handler of failures, or empty.
	onFailure string
}

// Function defines a function. The options apply to all its jobs, unless a call replaces them. Its workers also apply the retries,
// the run timeout and the retention to jobs that were submitted by name.
func Function[In, Out any](name string, defaults ...Option) *Definition[In, Out] {
	return &Definition[In, Out]{name: name, defaults: slices.Clone(defaults)}
}

// Name returns the name of the function.
func (d *Definition[In, Out]) Name() string { return d.name }

// With returns a definition that also derives an option from the input of each job. A worker also calls derive, for at most
// two jobs, to find out whether submissions by name lack a priority or a unique key.
//
//	var Send = gearmesh.Function[Mail, Receipt]("mail/send").
//		With(func(mail Mail) gearmesh.Option { return gearmesh.Key(mail.Tenant) })
func (d *Definition[In, Out]) With(derive func(input In) Option) *Definition[In, Out] {
	return &Definition[In, Out]{d.name, d.defaults, append(slices.Clip(d.derived), derive), d.onFailure}
}

// Submission prepares a job for [Client.SubmitMany], [Client.SubmitAll] or a [Schedule]. These report an invalid input or option.
func (d *Definition[In, Out]) Submission(input In, options ...Option) *Submission {
	s := &Submission{Function: d.name}
	var err error
	if s.Payload, err = encodeValid(input); err != nil {
		s.err = fmt.Errorf("input: %w", err)
		return s
	}
	s.apply(d.defaults...)
	for _, derive := range d.derived {
		s.apply(derive(input))
	}
	s.apply(options...)
	return s
}

// Submit submits a job, and returns when it is on disk on a majority of the nodes. Concurrent calls share their messages.
//
// Unless an option or the defaults of the function in the cluster set another policy, the job is retried for about a day.
func (d *Definition[In, Out]) Submit(ctx context.Context, client *Client, input In, options ...Option) (*Ticket[Out], error) {
	accepted, err := client.submitOne(ctx, d.Submission(input, options...))
	if err != nil {
		return nil, err
	}
	return &Ticket[Out]{ID: accepted.ID, Disposition: accepted.Disposition, client: client}, nil
}

// Run submits a job and waits for its result. The error is a [*JobError] if the job has ended without success. If the context ends
// first, the job continues; [Error.JobID] identifies it.
//
// The job has the retry policy of the cluster, which gives up after some seconds by default.
func (d *Definition[In, Out]) Run(ctx context.Context, client *Client, input In, options ...Option) (Out, error) {
	s := d.Submission(input, options...)
	s.follower = &follower{observe: s.onEvent}
	defer s.follower.leave()
	accepted, err := client.submitOne(ctx, s)
	if err != nil {
		var none Out
		return none, err
	}
	out, err := resultOf[Out](ctx, client, accepted.ID, s.follower)
	if failure, ok := errors.AsType[*Error](err); ok {
		failure.OutcomeUnknown = true
	}
	return out, err
}

// Ticket returns the ticket of a job that was submitted earlier, also by another process.
func (d *Definition[In, Out]) Ticket(client *Client, id string) *Ticket[Out] {
	return &Ticket[Out]{ID: id, client: client}
}

// Ticket refers to a submitted job.
type Ticket[Out any] struct {
	ID string
	// Disposition is the effect of the submission. It is empty for a ticket from [Definition.Ticket].
	Disposition Disposition
	client      *Client
}

// Result waits for the end of the job. The error is a [*JobError] if the job has ended without success, and [ErrNotFound] if its
// retention has passed.
func (t *Ticket[Out]) Result(ctx context.Context) (Out, error) {
	return resultOf[Out](ctx, t.client, t.ID, &follower{})
}

func resultOf[Out any](ctx context.Context, client *Client, id string, f *follower) (Out, error) {
	var out Out
	content, err := client.result(ctx, id, f)
	if err != nil {
		return out, err
	}
	if err := missingResult(id, content, &out); err != nil {
		return out, err
	}
	if err := decodeValid(content, &out); err != nil {
		return out, resultError(id, "its result is not a valid %T: %w", out, err)
	}
	return out, nil
}

// Job is an attempt of a job, with its decoded input.
type Job[In any] struct {
	*Assignment
	Input In
}

// Handle registers the handler of the function, or replaces it. It may be called while the worker runs.
//
// Attempts run concurrently. The context of each ends with one of these causes (see context.Cause): [ErrLeaseLost],
// a [*CancelledError], context.DeadlineExceeded for the run timeout, or [ErrStopping].
//
// An error or a panic fails the attempt, and the job is retried. [Permanent], [RetryAfter], [Snooze], [ErrRelease] and [Failure]
// change that. An input that cannot be decoded fails the job with the code INVALID_INPUT, without a retry.
func (d *Definition[In, Out]) Handle(worker *Worker, handler func(ctx context.Context, job *Job[In]) (Out, error), options ...HandleOption) {
	if handler == nil {
		panic("gearmesh: the handler of " + d.name + " is nil")
	}
	fixed := d.fixed()
	check := newOptionCheck(d, fixed)
	worker.handle(d.name, append(slices.Clip(options), fixed.offer(d.onFailure)), func(ctx context.Context, a *Assignment) error {
		job := &Job[In]{Assignment: a}
		if err := decodeValid(a.Payload, &job.Input); err != nil {
			return &Failure{Code: "INVALID_INPUT", Permanent: true, Err: fmt.Errorf("%s: input: %w", d.name, err)}
		}
		if worker.client.recorder == nil {
			check.examine(job)
		}
		out, err := handler(ctx, job)
		if err == nil {
			a.result = encodeResult(out)
		}
		return err
	})
}

// Results returns the results of the jobs of this function for which a job has waited, in the order of [Assignment.Predecessors].
// It fails if one of them has not succeeded.
func (d *Definition[In, Out]) Results(ctx context.Context, job *Assignment) ([]Out, error) {
	var results []Out
	for predecessor, err := range job.Predecessors(ctx) {
		if err != nil {
			return nil, err
		}
		if predecessor.Function != d.name {
			continue
		}
		var out Out
		if err := predecessor.Result(ctx, &out); err != nil {
			return nil, err
		}
		if err := validate(&out); err != nil {
			return nil, resultError(predecessor.ID, "its result is not valid: %w", err)
		}
		results = append(results, out)
	}
	return results, nil
}
