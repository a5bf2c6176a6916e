package gearmesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
	"gearmesh.invalid/sdk/go/internal/standin"
)

// restart ends an attempt whose job begins its next round. Middleware sees a snooze.
type restart struct{ input Payload }

func (*restart) Error() string { return "gearmesh: the job restarts" }
func (*restart) Unwrap() error { return new(SnoozeError) }

// Restart starts the durable handler of this function afresh, with this input and no steps. The job keeps its id, its options, and its
// unread messages and signals. Return the error, which is never nil.
func (d *Definition[In, Out]) Restart(ctx context.Context, input In) error {
	b, err := branchOf(ctx, "restart")
	if err != nil {
		return err
	}
	next := d.Submission(input)
	switch _, invalid := next.spec(); {
	case d.name != b.job.wire.Function:
		err = invalidStep("expected the definition of %s, not of %s", b.job.wire.Function, d.name)
	case invalid != nil:
		err = invalidStep("%s", invalid.Message)
	case len(next.Payload.Data) > stepBytesMax:
		err = invalidStep("the input has %d bytes, and may have %d", len(next.Payload.Data), stepBytesMax)
	case b.parent != nil:
		err = invalidStep("it is inside Parallel or Race: call it after them")
	}
	if err != nil {
		err = inStep("restart", err)
	}
	isHalted := b.precedesCleanUp()
	b.mu.Lock()
	defer b.mu.Unlock()
	if isHalted {
		b.waiting = append(b.waiting, "restart")
	}
	if b.refusal() == nil {
		b.end = cmp.Or[error](err, context.Cause(b.job.watched.Context), &restart{next.Payload})
	}
	return b.refusal()
}

func (r *replay) restart(next *restart) error {
	input := &pb.Restart{Payload: next.input.Data, ContentType: next.input.ContentType}
	if _, err := r.write(&pb.StepRecord{Restart: input, Awaited: &pb.Suspension{Steps: r.lost}}); err != nil {
		return inStep("restart", err)
	}
	return &suspension{[]string{"restart"}}
}

// OnCancel registers a clean-up, which can pass its own context to steps. After a cancellation, and the end of all children, the
// handler is replayed up to its first unfinished step. The clean-ups then run, the latest first.
func OnCancel(ctx context.Context, cleanUp func(ctx context.Context) error) {
	b, err := branchOf(ctx, "OnCancel")
	if err != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.refusal() != nil {
		return
	}
	if b.cleanUps = append(b.cleanUps, cleanUp); (len(b.cleanUps) == 1 || b.parent != nil) && !b.job.wire.Journal.GetReplay().GetCleansUp() {
		b.queued = append(b.queued, &pb.StepRecord{CleansUp: new(true)})
		if len(b.cleanUps) == 1 && len(b.active) > 0 {
			s := &step{branch: b, record: &pb.StepRecord{Name: "OnCancel"}}
			s.notify("a cancellation during an earlier wait or child skips it: register the first clean-up before the first step")
		}
	}
}

func (r *replay) precedesCleanUp() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cancelledAt >= 0 && !r.isCleaningUp
}

// isHalted is true for a step that had not ended at the cancellation.
func (s *step) isHalted() bool {
	return s.precedesCleanUp() && (s.entry.GetState() != pb.EntryState_ENTRY_STATE_ENDED || s.positions[s.record.Name] >= s.cancelledAt)
}

// cleanUp replaces finish for a cancelled job.
func (b *branch) cleanUp(ctx context.Context, err error) error {
	b.mu.Lock()
	b.hasJoined = true
	b.mu.Unlock()
	b.running.Wait()
	if end := b.stop(nil); end != nil || err != nil && b.waiting == nil && b.cleanUps == nil {
		return cmp.Or(end, err)
	}
	b.mu.Lock()
	b.isCleaningUp = true
	// A clean-up may share a step, such as a refund, with the rest of the handler.
	maps.DeleteFunc(b.active, func(name string, _ bool) bool {
		return b.stored[name].GetState() != pb.EntryState_ENTRY_STATE_WAITING || b.positions[name] >= b.cancelledAt
	})
	b.mu.Unlock()
	root := &branch{replay: b.replay, queued: b.queued, next: b.next}
	err = nil
	for _, cleanUp := range slices.Backward(b.cleanUps) {
		if err == nil {
			b.guard(func() { err = cleanUp(context.WithValue(ctx, scopeKey{}, root)) })
		}
	}
	return cmp.Or[error](root.finish(err), &suspension{[]string{standin.CleanedUp}})
}

// decision claims the name of a step whose value the caller queues, and returns its stored entry or nil.
func decision(ctx context.Context, name string) (*branch, *pb.JournalEntry, error) {
	b, err := branchOf(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	s := &step{branch: b, record: &pb.StepRecord{Kind: pb.EntryKind_ENTRY_KIND_RUN, Name: name}, entry: b.stored[name]}
	if err := s.begin(); err != nil {
		return nil, nil, err
	}
	defer b.running.Done()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.active[name] = false; b.returnedAt != nil {
		b.returnedAt[name] = time.Time{}
	}
	return b, s.entry, nil
}

type timeoutKey struct{}

// StepTimeout returns a context for steps with a timeout. [RunStep] ends the context of each longer run of its action, which then
// fails with the code TIMEOUT. [Definition.Call] and [Definition.Map] cancel their unfinished children, and then return a [*StepError]
// with that code.
func StepTimeout(ctx context.Context, timeout time.Duration) context.Context {
	return context.WithValue(ctx, timeoutKey{}, max(timeout, 0))
}

// actionContext also ends with the timeout of the step, and with a lost race.
func (s *step) actionContext(ctx context.Context) (context.Context, func()) {
	timeout, hasTimeout := ctx.Value(timeoutKey{}).(time.Duration)
	if !hasTimeout && s.racers == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	for _, l := range s.racers {
		context.AfterFunc(l.open, func() { cancel(errors.New("gearmesh: another function has won the race")) })
	}
	if !hasTimeout {
		return ctx, func() { cancel(nil) }
	}
	ctx, stop := context.WithTimeoutCause(ctx, timeout, &Failure{Code: "TIMEOUT", Err: fmt.Errorf("it has not ended within %v", timeout)})
	return ctx, func() { stop(); cancel(nil) }
}
