package gearmesh

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
	"gearmesh.invalid/sdk/go/internal/standin"
)

// Client is the connection to a cluster. A program needs one, which its goroutines and workers share.
//
// If a node fails, calls continue at the next endpoint. A repeated submission keeps its id, so it creates no second job.
type Client struct {
	pool *pool
	// transfers carries the large payloads and results of workers, behind which their heartbeats would otherwise wait.
	transfers  *pool
	ids        ids
	submitter  submitter
	middleware []SubmitMiddleware
	// recorder replaces the cluster in the client of gearmeshtest.
	recorder standin.Cluster
}

// Connect checks the configuration and returns a client. The first call or worker opens the connection, so a program can start
// while the cluster is unreachable.
func Connect(config Config) (*Client, error) {
	s, err := config.settings()
	if err != nil {
		return nil, newError(ErrInvalidField, "%w", err)
	}
	c := &Client{pool: newPool(context.Background(), s), middleware: slices.Clone(config.Middleware)}
	patient := *s
	patient.timeout = max(s.timeout, stallMax)
	c.transfers = newPool(c.pool.open, &patient)
	c.submitter.init(c.pool, &c.ids)
	return c, nil
}

// Close ends all connections. Calls in progress fail with [ErrClosed]. Stop the workers of the client first. The error is always nil.
func (c *Client) Close() error {
	c.pool.close()
	return nil
}

// Disposition is the effect of a submission.
type Disposition string

const (
	// Created means that the submission has created a job.
	Created Disposition = "created"
	// SameID means that a job with this id and content existed, for example because the client has repeated the submission.
	SameID Disposition = "same-id"
	// Coalesced means that the submission has joined the job with its unique key.
	Coalesced Disposition = "coalesced"
	// Replaced means that the submission has joined the job with its unique key, and has replaced its input.
	Replaced Disposition = "replaced"
)

var dispositions = map[pb.Disposition]Disposition{
	pb.Disposition_DISPOSITION_CREATED:   Created,
	pb.Disposition_DISPOSITION_SAME_ID:   SameID,
	pb.Disposition_DISPOSITION_COALESCED: Coalesced,
	pb.Disposition_DISPOSITION_REPLACED:  Replaced,
}

// SubmitResult is the answer to one submission. Either ID or Err is set; after a successful [Definition.SubmitTx], neither.
type SubmitResult struct {
	// ID identifies the new job, or the job that the submission has joined.
	ID          string
	Disposition Disposition
	Err         error
}

// SubmitFunc submits the jobs of one call. It returns one result for each job, and an error if one of them has an error.
type SubmitFunc func(ctx context.Context, jobs []*Submission) ([]SubmitResult, error)

// SubmitMiddleware wraps submissions, for example to add metadata. See [Config.Middleware].
type SubmitMiddleware func(next SubmitFunc) SubmitFunc

// SubmitMany submits any number of jobs, in their order. The cluster may reject some and accept the others: each job has its own
// result, and the error wraps the first failure.
func (c *Client) SubmitMany(ctx context.Context, jobs ...*Submission) ([]SubmitResult, error) {
	return c.submit(ctx, c.copies(jobs), false)
}

// SubmitAll submits either all jobs or none. Together they may have about 750 KiB.
func (c *Client) SubmitAll(ctx context.Context, jobs ...*Submission) ([]SubmitResult, error) {
	return c.submit(ctx, c.copies(jobs), true)
}

// copies keeps middleware from changing the caller's values, which may be submitted again.
func (c *Client) copies(jobs []*Submission) []*Submission {
	if len(c.middleware) == 0 {
		return jobs
	}
	copies := make([]*Submission, len(jobs))
	for i, job := range jobs {
		copies[i] = new(*job)
		copies[i].Metadata = maps.Clone(job.Metadata)
	}
	return copies
}

func (c *Client) submitOne(ctx context.Context, job *Submission) (SubmitResult, error) {
	results, err := c.submit(ctx, []*Submission{job}, false)
	if err != nil {
		return SubmitResult{}, err
	}
	return results[0], results[0].Err
}

func (c *Client) submit(ctx context.Context, jobs []*Submission, atomic bool) ([]SubmitResult, error) {
	if len(c.middleware) == 0 {
		return c.deliver(ctx, jobs, atomic)
	}
	return c.throughMiddleware(ctx, jobs, func(ctx context.Context, jobs []*Submission) ([]SubmitResult, error) {
		return c.deliver(ctx, jobs, atomic)
	})
}

func (c *Client) throughMiddleware(ctx context.Context, jobs []*Submission, next SubmitFunc) ([]SubmitResult, error) {
	for _, wrap := range slices.Backward(c.middleware) {
		next = wrap(next)
	}
	for _, job := range jobs {
		job.namespace = c.pool.namespace
	}
	results, err := next(ctx, jobs)
	if len(results) != len(jobs) {
		if err == nil {
			err = fmt.Errorf("gearmesh: middleware has returned %d results for %d jobs", len(results), len(jobs))
		}
		results = slices.Repeat([]SubmitResult{{Err: err}}, len(jobs))
	}
	// Middleware cannot hide a rejection.
	for i := 0; i < len(results) && err == nil; i++ {
		err = results[i].Err
	}
	return results, err
}

// deliver is the innermost SubmitFunc.
func (c *Client) deliver(ctx context.Context, submissions []*Submission, atomic bool) ([]SubmitResult, error) {
	jobs := make([]*pending, len(submissions))
	for i, s := range submissions {
		job := &pending{submission: s}
		job.spec, job.err = s.spec()
		jobs[i] = job
		if job.err != nil && atomic {
			return failAll(len(jobs), job.err)
		}
	}
	if c.recorder != nil {
		c.record(jobs)
	} else if err := c.send(ctx, withoutErrors(jobs), atomic); err != nil {
		return failAll(len(jobs), err)
	}
	results := make([]SubmitResult, len(jobs))
	var first error
	failures := 0
	for i, job := range jobs {
		if job.err == nil {
			results[i] = SubmitResult{ID: job.result.JobId, Disposition: dispositions[job.result.Disposition]}
			continue
		}
		err := job.err.withOutcome(job.inDoubt || job.err.OutcomeUnknown)
		err.JobID = job.spec.GetId()
		results[i].Err = err
		if failures++; first == nil {
			first = err
		}
	}
	if first != nil && len(jobs) > 1 {
		first = fmt.Errorf("%d of %d submissions have failed, first: %w", failures, len(jobs), first)
	}
	return results, first
}

func failAll(jobs int, err *Error) ([]SubmitResult, error) {
	return slices.Repeat([]SubmitResult{{Err: err}}, jobs), err
}

func withoutErrors(jobs []*pending) []*pending {
	failed := func(job *pending) bool { return job.err != nil }
	if !slices.ContainsFunc(jobs, failed) {
		return jobs
	}
	return slices.DeleteFunc(slices.Clone(jobs), failed)
}

// send settles the jobs. It returns an error only if it has sent none.
func (c *Client) send(ctx context.Context, jobs []*pending, atomic bool) *Error {
	// A job that is sent again with a corrected id or payload would fall behind the later jobs of its call. An empty frame
	// returns the time and the payload limit beforehand.
	if len(jobs) > 1 && !c.submitter.answered.Load() {
		probe := &pending{}
		if c.submitter.send(ctx, []*pending{probe}, true); probe.err != nil {
			return probe.err.withOutcome(false)
		}
	}
	// An atomic call uploads its medium payloads, because it must fit into one log entry.
	sent := 0
	for i, job := range jobs {
		size := len(job.submission.Payload.Data)
		if atomic || size <= inlineBytesMax || size > mediumPayloadMax {
			continue
		}
		// The later jobs wait, because this one may yet need an upload.
		c.sendInRounds(ctx, jobs[sent:i], false)
		sent = i
		if !c.pool.medium.take(size, c.pool.timeout) {
			continue
		}
		job.medium = true
		c.submitter.send(ctx, jobs[i:i+1], false)
		job.medium = false
		again := job.err != nil && (job.err == errNeedsUpload || job.err.limit() == "pending-bytes-max" || c.correct(job))
		c.pool.medium.release(size, again || job.inDoubt)
		if again {
			job.err = nil
		} else {
			sent++
		}
	}
	c.sendInRounds(ctx, jobs[sent:], atomic)
	return nil
}

// sendInRounds uploads large payloads and sends the jobs. It repeats the jobs that it can correct.
func (c *Client) sendInRounds(ctx context.Context, jobs []*pending, atomic bool) {
	for round := 0; len(jobs) > 0; round++ {
		for _, job := range jobs {
			data := job.submission.Payload.Data
			if job.spec.PayloadBlob != nil || int64(len(data)) <= c.submitter.inlineBytes.Load() {
				continue
			}
			job.spec.Payload = nil
			if job.spec.PayloadBlob, job.err = c.pool.upload(ctx, data); job.err != nil && atomic {
				for _, other := range jobs {
					other.err = job.err
				}
				return
			}
		}
		jobs = withoutErrors(jobs)
		c.submitter.send(ctx, jobs, atomic)
		if round == 2 {
			break
		}
		var corrected []*pending
		for _, job := range jobs {
			if job.err != nil && c.correct(job) {
				corrected = append(corrected, job)
			}
		}
		if !atomic || corrected == nil {
			jobs = corrected
		}
		for _, job := range jobs {
			job.err = nil
		}
	}
}

// correct changes a rejected job if that avoids its error.
func (c *Client) correct(job *pending) bool {
	switch err := job.err; {
	case err.Reason == ErrIDTooOld || err.Reason == ErrIDInFuture:
		// With a new id, a job that an earlier transmission has created would exist twice.
		if job.submission.ID != "" || job.inDoubt {
			return false
		}
		job.spec.Id = ""
		return true
	case err.limit() == inlineLimit:
		limit, invalid := strconv.ParseInt(err.Metadata["value"], 10, 64)
		if invalid == nil {
			c.submitter.inlineBytes.Store(min(limit, inlineBytesMax))
		}
		return invalid == nil && int64(len(job.spec.Payload)) > limit
	case err.Reason == ErrNotFound && job.spec.PayloadBlob != nil && err.Metadata["field"] == "":
		// The upload has expired.
		job.spec.PayloadBlob = nil
		return true
	}
	return false
}

// call sends a unary call.
func (c *Client) call(ctx context.Context, method string, request, response proto.Message) *Error {
	if c.recorder != nil {
		return c.answer(method, request, response)
	}
	err := c.pool.call(ctx, method, request, response)
	if err != nil && err.code == codeUnimplemented {
		return newError(ErrWrongState, "the endpoint does not have this call: upgrade all nodes, and check any proxy (%s)", err.Message).withOutcome(err.OutcomeUnknown)
	}
	return err
}

// read sends a call that changes nothing.
func (c *Client) read(ctx context.Context, method string, request, response proto.Message) error {
	if err := c.call(ctx, method, request, response); err != nil {
		return err.withOutcome(false)
	}
	return nil
}
