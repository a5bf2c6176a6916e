package gearmeshtest

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/internal/pb"
	"gearmesh.invalid/sdk/go/internal/standin"
)

// startsMax ends a test whose handler snoozes for ever.
const startsMax = 10_000

// StepsOption describes what happens around the handler of [RunSteps].
type StepsOption func(testing.TB, *Recorder)

// Signal sends a signal at a time after the start of the job.
func Signal(name string, after time.Duration, value any) StepsOption {
	return sending(pb.EntryKind_ENTRY_KIND_WAIT, name, after, value)
}

// Message is like [Signal], for gearmesh.Receive.
func Message(name string, after time.Duration, value any) StepsOption {
	return sending(pb.EntryKind_ENTRY_KIND_RECEIVE, name, after, value)
}

// Cancel cancels the job at a time after its start, if it then waits.
func Cancel(after time.Duration) StepsOption {
	return func(_ testing.TB, r *Recorder) { r.cluster.journal.cancelAt = after }
}

// Deploy replaces the handler from a time after the start of the job on.
func Deploy[In, Out any](after time.Duration, handler func(context.Context, *gearmesh.Job[In]) (Out, error)) StepsOption {
	return func(_ testing.TB, r *Recorder) {
		r.cluster.journal.deployAt, r.cluster.journal.deployed = after, handler
	}
}

// ChildDuration sets the time that the children of a function take. Default: none.
func ChildDuration[In, Out any](function *gearmesh.Definition[In, Out], duration time.Duration) StepsOption {
	return func(_ testing.TB, r *Recorder) { r.cluster.journal.durations[function.Name()] = duration }
}

func sending(kind pb.EntryKind, name string, after time.Duration, value any) StepsOption {
	return func(t testing.TB, r *Recorder) {
		t.Helper()
		_, err := r.Client.Signal(t.Context(), "", name, value)
		check(t, "Signal", err)
		c := &r.cluster
		c.journal.signals = append(c.journal.signals, &signal{kind, name, after, []byte(c.signals[len(c.signals)-1].Value)})
		slices.SortStableFunc(c.journal.signals, func(a, b *signal) int { return cmp.Compare(a.at, b.at) })
	}
}

// Child supplies the result or the final error of each child job of a function.
func Child[In, Out any](function *gearmesh.Definition[In, Out], result func(In) (Out, error)) StepsOption {
	return func(_ testing.TB, r *Recorder) {
		r.cluster.journal.children[function.Name()] = func(worker *gearmesh.Worker) {
			function.Handle(worker, func(_ context.Context, job *gearmesh.Job[In]) (Out, error) { return result(job.Input) })
		}
	}
}

// RunSteps is like [RunHandler], for a durable handler. It runs attempts until the job ends, skips the time between them, and
// returns the report of the last one.
func RunSteps[In, Out any](
	t testing.TB,
	function *gearmesh.Definition[In, Out],
	handler func(context.Context, *gearmesh.Job[In]) (Out, error),
	first Attempt[In],
	options ...StepsOption,
) *Report[Out] {
	t.Helper()
	recorder, m := prepare(t, function, first)
	c, j := &recorder.cluster, &recorder.cluster.journal
	*j = journal{
		job: m, cancelAt: never, deployAt: never, replay: new(pb.ReplayState),
		children: map[string]func(*gearmesh.Worker){}, durations: map[string]time.Duration{}, members: map[string][]*pb.Input{},
	}
	for _, option := range options {
		option(t, recorder)
	}
	for range startsMax {
		if j.now >= j.deployAt {
			if handler, _ = j.deployed.(func(context.Context, *gearmesh.Job[In]) (Out, error)); handler == nil {
				t.Fatalf("gearmeshtest: Deploy: expected a handler of %s, not %T", function.Name(), j.deployed)
			}
		}
		if m.Journal.GetReplay().GetRound() != j.replay.Round {
			c.checkpoint, m.Checkpoint = nil, nil
		}
		m.Checkpoint, m.Journal = cmp.Or(c.checkpoint, m.Checkpoint), j.view()
		if m.Deadline != nil {
			m.Deadline = timestamppb.New(time.Now().Add(c.submissions[0].RunTimeout))
		}
		report := run[Out](t, recorder, proto.CloneOf(m), first, func(w *gearmesh.Worker) { function.Handle(w, handler, gearmesh.HandleDurable()) })
		switch {
		case report.Outcome == Succeeded || report.Outcome == Failed && (report.Permanent || m.Attempt >= m.MaxAttempts):
			report.Elapsed, report.Steps = j.now, j.names
			return report
		case report.Outcome == Failed:
			m.Attempt++
		case report.Outcome == Snoozed && report.outcome.Suspension == nil:
			m.Snoozes++
		}
		for _, child := range c.submissions[1:] {
			j.runChild(t, recorder, child)
		}
		c.submissions = c.submissions[:1]
		awaited := report.outcome.Suspension.GetSteps()
		if j.wake(awaited, report.Delay); j.isCancelled && (!j.replay.CleansUp || slices.Contains(awaited, standin.CleanedUp)) {
			report.Outcome, report.Code, report.Err, report.Cancelled = Failed, "CANCELLED", context.Canceled, true
			report.Elapsed, report.Steps = j.now, j.names
			return report
		}
	}
	t.Fatalf("gearmeshtest: the job has not ended after %d starts", startsMax)
	return nil
}
