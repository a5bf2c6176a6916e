package gearmeshtest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/internal/pb"
	"gearmesh.invalid/sdk/go/internal/standin"
)

// Attempt describes the made-up attempt of [RunHandler].
type Attempt[In any] struct {
	Input In
	// Options apply as in a submission, after those of the definition.
	Options []gearmesh.Option
	// Number counts from 1. Default: 1.
	Number  int
	Snoozes int
	// NominalAt makes the job that of a schedule.
	NominalAt time.Time
	// Checkpoint is the value that an earlier attempt has saved. Nil: none.
	Checkpoint   any
	Predecessors []Predecessor
	Middleware   []gearmesh.HandlerMiddleware
	// Context is the parent of the handler's context. Default: that of the test.
	Context context.Context
}

// Predecessor is a job for which the made-up job has waited.
type Predecessor struct {
	Function string
	Result   any
	// Code makes it a job that has failed with this code.
	Code string
}

// Outcome is the end of an attempt.
type Outcome string

// Only a failed attempt counts towards the limit of the job.
const (
	Succeeded Outcome = "succeeded"
	Failed    Outcome = "failed"
	Snoozed   Outcome = "snoozed"
	Released  Outcome = "released"
)

// Report is what a worker would have sent to the cluster.
type Report[Out any] struct {
	Outcome Outcome
	// Result has been encoded and decoded.
	Result Out
	// Err is the error of the handler or its middleware, and Code the code with which a failure is stored. After a success,
	// Err is gearmesh.ErrInvalidResult if the result cannot travel.
	Err  error
	Code string
	// Permanent is true for a failure that prevents further attempts.
	Permanent bool
	// Delay is that of a snooze, or of gearmesh.RetryAfter.
	Delay                time.Duration
	PauseKey, PauseLimit bool
	// Cost is nil unless the handler has called SetCost.
	Cost *int
	// Progress is the last one.
	Progress gearmesh.Progress
	Log      string
	Data     [][]byte
	// [RunSteps] sets Steps to the names of the recorded steps, and Elapsed to the time that the job has waited, without backoffs.
	Steps   []string
	Elapsed time.Duration
	// Cancelled is true if the job has ended by [Cancel], after its clean-up. It then has failed with the code CANCELLED.
	Cancelled bool

	t          testing.TB
	checkpoint *pb.Checkpoint
	outcome    *pb.JobOutcome
}

// Checkpoint decodes the last checkpoint that the handler has saved into the value to which target points. It returns false if
// there is none.
func (r *Report[Out]) Checkpoint(target any) bool {
	r.t.Helper()
	if r.checkpoint != nil {
		check(r.t, "checkpoint", standin.Decode(r.checkpoint.Value, r.checkpoint.ContentType, target))
	}
	return r.checkpoint != nil
}

// RunHandler runs one attempt with the code of a real worker, but without a cluster. An invalid input or option fails the test.
func RunHandler[In, Out any](
	t testing.TB,
	function *gearmesh.Definition[In, Out],
	handler func(context.Context, *gearmesh.Job[In]) (Out, error),
	attempt Attempt[In],
) *Report[Out] {
	t.Helper()
	recorder, assignment := prepare(t, function, attempt)
	return run[Out](t, recorder, assignment, attempt, func(worker *gearmesh.Worker) { function.Handle(worker, handler) })
}

// RunBatch is like [RunHandler]. It calls a batch handler once, with one job for each attempt, and returns a report for each.
func RunBatch[In, Out any](
	t testing.TB,
	function *gearmesh.Definition[In, Out],
	handler gearmesh.BatchHandler[In, Out],
	attempts ...Attempt[In],
) []*Report[Out] {
	t.Helper()
	reports, frames := make([]*Report[Out], len(attempts)), make([][]*pb.WorkFrame, len(attempts))
	recorders, starts := make([]*Recorder, len(attempts)), make([]func(), len(attempts))
	join := standin.Batch(len(attempts))
	for i, attempt := range attempts {
		recorder, assignment := prepare(t, function, attempt)
		assignment.LeaseToken += uint64(i)
		report, worker := newWorker[Out](t, recorder, attempt)
		function.HandleBatch(worker, handler, gearmesh.Batch{Size: len(attempts)})
		reports[i], recorders[i] = report, recorder
		starts[i] = func() { frames[i] = join(cmp.Or(attempt.Context, t.Context()), worker, assignment) }
	}
	var running sync.WaitGroup
	for _, start := range starts {
		running.Go(start)
	}
	running.Wait()
	for i, report := range reports {
		report.fill(frames[i], recorders[i])
	}
	return reports
}

func prepare[In, Out any](t testing.TB, function *gearmesh.Definition[In, Out], attempt Attempt[In]) (*Recorder, *pb.Assignment) {
	t.Helper()
	recorder := NewRecorder(t)
	_, err := function.Submit(t.Context(), recorder.Client, attempt.Input, attempt.Options...)
	check(t, "job", err)
	return recorder, attempt.assignment(t, &recorder.cluster)
}

func run[Out, In any](t testing.TB, recorder *Recorder, assignment *pb.Assignment, attempt Attempt[In], handle func(*gearmesh.Worker)) *Report[Out] {
	t.Helper()
	report, worker := newWorker[Out](t, recorder, attempt)
	handle(worker)
	report.fill(standin.Attempt(cmp.Or(attempt.Context, t.Context()), worker, assignment), recorder)
	return report
}

// newWorker returns a worker that keeps the error of its attempt in the report.
func newWorker[Out, In any](t testing.TB, recorder *Recorder, attempt Attempt[In]) (*Report[Out], *gearmesh.Worker) {
	report := &Report[Out]{t: t}
	keepError := func(next gearmesh.HandlerFunc) gearmesh.HandlerFunc {
		return func(ctx context.Context, job *gearmesh.Assignment) error {
			report.Err = next(ctx, job)
			return report.Err
		}
	}
	return report, gearmesh.NewWorker(recorder.Client, gearmesh.WorkerConfig{
		Logger:     slog.New(slog.NewTextHandler(t.Output(), nil)),
		Middleware: append([]gearmesh.HandlerMiddleware{keepError}, attempt.Middleware...),
	})
}

func (r *Report[Out]) fill(frames []*pb.WorkFrame, recorder *Recorder) {
	r.t.Helper()
	for _, frame := range frames {
		r.add(frame)
	}
	r.checkpoint = recorder.cluster.checkpoint
}

// assignment converts the only submission of the cluster.
func (a Attempt[In]) assignment(t testing.TB, c *cluster) *pb.Assignment {
	t.Helper()
	s := c.submissions[0]
	if s.Retry.AtMostOnce {
		s.Retry.Attempts = 1
	}
	m := &pb.Assignment{
		LeaseToken:  1,
		JobId:       s.ID,
		Namespace:   "default",
		Function:    s.Function,
		Payload:     s.Payload.Data,
		ContentType: s.Payload.ContentType,
		Metadata:    s.Metadata,
		Attempt:     uint32(cmp.Or(a.Number, 1)),
		MaxAttempts: uint32(cmp.Or(s.Retry.Attempts, 36)),
		Snoozes:     uint32(a.Snoozes),
		Traceparent: s.Traceparent,
		Priority:    pb.Priority_PRIORITY_NORMAL - pb.Priority(s.Priority),
		CreatedAt:   timestamppb.Now(),
		UniqueKey:   s.Unique.Key,
		Key:         s.Key,
		GroupId:     s.GroupID,
	}
	if s.RunTimeout > 0 {
		m.Deadline = timestamppb.New(time.Now().Add(s.RunTimeout))
	}
	if !a.NominalAt.IsZero() {
		m.ScheduleId, m.NominalAt = s.ID, timestamppb.New(a.NominalAt)
	}
	var err error
	if a.Checkpoint != nil {
		m.Checkpoint = new(pb.Checkpoint)
		m.Checkpoint.Value, m.Checkpoint.ContentType, err = standin.Encode(a.Checkpoint)
		check(t, "Attempt.Checkpoint", err)
	}
	for i, p := range a.Predecessors {
		input := &pb.Input{JobId: fmt.Sprintf("%026d", i), Function: p.Function, State: pb.JobState_JOB_STATE_SUCCEEDED}
		if p.Code != "" {
			input.State, input.Error = pb.JobState_JOB_STATE_FAILED, &pb.JobError{Code: p.Code}
		} else {
			input.Result, input.ResultContentType, err = standin.Encode(p.Result)
			check(t, "Predecessor.Result", err)
		}
		c.inputs = append(c.inputs, input)
	}
	return m
}

var outcomes = map[pb.OutcomeKind]Outcome{
	pb.OutcomeKind_OUTCOME_KIND_COMPLETE: Succeeded,
	pb.OutcomeKind_OUTCOME_KIND_FAIL:     Failed,
	pb.OutcomeKind_OUTCOME_KIND_SNOOZE:   Snoozed,
	pb.OutcomeKind_OUTCOME_KIND_RELEASE:  Released,
}

func (r *Report[Out]) add(frame *pb.WorkFrame) {
	r.t.Helper()
	for _, m := range frame.Progress {
		r.Progress = gearmesh.Progress{Done: int64(m.Progress.Numerator), Total: int64(m.Progress.Denominator), Message: m.Progress.Message}
	}
	for _, m := range frame.Data {
		r.Data = append(r.Data, m.Chunks...)
	}
	for _, m := range frame.Logs {
		r.Log += m.Text
	}
	for _, m := range frame.Outcomes {
		r.Outcome, r.Code, r.Delay, r.PauseKey = outcomes[m.Kind], m.Error.GetCode(), m.RetryAfter.AsDuration(), m.PauseKey != nil
		r.outcome, r.PauseLimit = m, m.PauseLimit != nil
		if m.Cost != nil {
			r.Cost = new(int(*m.Cost))
		}
		switch r.Outcome {
		case Succeeded:
			if r.Err = standin.MissingResult(m.JobId, m.Result, m.ResultContentType, &r.Result); r.Err == nil {
				check(r.t, "result", standin.Decode(m.Result, m.ResultContentType, &r.Result))
			}
		case Failed:
			r.Permanent = !m.Retryable
			if r.Err == nil {
				// The attempt has ended outside the middleware, for example because its context had already ended, or
				// middleware has swallowed the error.
				r.Err = fmt.Errorf("%s", m.Error.Message)
			}
		}
	}
}

func check(t testing.TB, subject string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("gearmeshtest: %s: %v", subject, err)
	}
}
