package gearmesh

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// HandleDurable makes a handler durable: it can pass its context to [RunStep], [Sleep], [WaitSignal], [Definition.Call],
// [Definition.Map], [Receive], [Parallel] and [Race].
//
// After a wait or a failure, the handler starts again, and each recorded step returns its stored value. I/O, time and randomness
// therefore belong inside steps. Each step needs a name of its own, of up to 200 bytes.
//
// The handler can continue after a [*StepError]. Any other error of a step means that the job waits, or that the attempt has
// failed. Return it: further steps are refused, and the result of the handler is ignored.
func HandleDurable() HandleOption { return func(h *handler) { h.offer.Steps = new(true) } }

// StepError means that a step has failed for good. If the handler continues, every later attempt gets the same error. If it returns
// the error, the job fails, and a retry by hand repeats the step.
type StepError struct {
	Step, Code, Message string

	stack string
}

func (e *StepError) Error() string { return fmt.Sprintf("step %q: %s", e.Step, e.Message) }

// Unwrap returns a permanent [Failure]. The error of the action is not available, because a replay could not return it.
func (e *StepError) Unwrap() error { return &Failure{Code: e.Code, Permanent: true, stack: e.stack} }

// RunStep runs an action, records its result as JSON, and returns the decoded result. Until then the action can run again; id stays
// the same, as an idempotency key.
//
// An error of the action ends the attempt as the error of a handler does. Each step gets all attempts of the job. After the last
// one, or after a [Permanent] error, RunStep returns a [*StepError].
func RunStep[T any](ctx context.Context, name string, action func(ctx context.Context, id string) (T, error)) (T, error) {
	var out T
	err := takeStep(ctx, pb.EntryKind_ENTRY_KIND_RUN, name, func(s *step) error {
		if s.entry != nil {
			return readValue(s.entry.Value, &out)
		}
		var result T
		id := s.job.wire.JobId
		if round := s.job.wire.Journal.GetReplay().GetRound(); round > 0 {
			id = fmt.Sprint(id, ".", round)
		}
		ctx, cancel := s.actionContext(ctx)
		defer cancel()
		s.hasWorked.Store(true)
		begin, inner := time.Now(), &watchedContext{Context: ctx, scope: s}
		err := recovering(func(ctx context.Context, _ *Assignment) (err error) {
			result, err = action(ctx, id+"/"+name)
			return err
		})(inner, s.job)
		s.record.Duration = durationpb.New(time.Since(begin))
		if err := s.judge(inner, err); err != nil {
			return err
		}
		if s.record.Value, err = marshal(result, sameHandler); err != nil {
			return invalidStep("the result cannot be stored: %w", err)
		}
		if size := len(s.record.Value); size > stepBytesMax {
			return invalidStep("the result has %d bytes, and a step may have %d: use Call", size, stepBytesMax)
		}
		if err := readValue(s.record.Value, &out); err != nil {
			return err
		}
		return s.store()
	})
	if err != nil {
		return *new(T), err
	}
	return out, nil
}

// Sleep is a step that waits for up to 365 days, counted from its first call. Meanwhile the job holds no worker.
func Sleep(ctx context.Context, name string, duration time.Duration) error {
	return takeStep(ctx, pb.EntryKind_ENTRY_KIND_SLEEP, name, func(s *step) error { return s.wait(duration) })
}

// WaitSignal is a step that waits for the earliest of the signals, by default for the one with the name of the step. A signal that
// came before the wait counts. It returns the name of the signal, or "" after the timeout. Unless target is nil, it decodes the
// value of the signal into the value to which target points. If it does not fit, the error is a [*StepError].
func WaitSignal(ctx context.Context, name string, timeout time.Duration, target any, signals ...string) (signal string, err error) {
	return waitFor(ctx, pb.EntryKind_ENTRY_KIND_WAIT, name, timeout, target, signals)
}

// Receive is like [WaitSignal], for the oldest unread message of [Client.Send] that has one of these names.
func Receive(ctx context.Context, name string, timeout time.Duration, target any, message string, others ...string) (string, error) {
	return waitFor(ctx, pb.EntryKind_ENTRY_KIND_RECEIVE, name, timeout, target, append([]string{message}, others...))
}

func waitFor(ctx context.Context, kind pb.EntryKind, name string, timeout time.Duration, target any, signals []string) (signal string, err error) {
	err = takeStep(ctx, kind, name, func(s *step) error {
		if v := reflect.ValueOf(target); target != nil && (v.Kind() != reflect.Pointer || v.IsNil()) {
			return invalidStep("target: expected nil or a pointer to a value, not %#v", target)
		}
		if len(signals) > 16 || slices.ContainsFunc(signals, isBadName) {
			return invalidStep("signals: expected up to 16 names %s", nameRule)
		}
		s.record.Signals = slices.Clone(signals)
		if loser := s.lostReceiver(); loser != "" {
			return invalidStep("the step %q takes these messages first: use its timeout instead of a race", loser)
		}
		if err := s.wait(timeout); err != nil {
			return err
		}
		if signal = s.entry.Signal; signal == "" || target == nil {
			return nil
		}
		sent := s.signals[signal]
		if sent != nil && kind == pb.EntryKind_ENTRY_KIND_RECEIVE {
			sent = nil
		}
		if err := readValue(cmp.Or(sent, s.entry).Value, target); err != nil {
			return s.failed(&pb.JobError{Code: "INVALID_SIGNAL", Message: fmt.Sprintf("signal %q: %v", signal, err)})
		}
		return nil
	})
	return signal, err
}

// Parallel runs each function in a goroutine, and returns when all have returned. A wait stops only the steps of its own function,
// whereas it would stop those of all plain goroutines. The job waits as long as one of the functions does, so none continues after
// an undo. Parallel then returns the first error in their order. A [RunStep] that has failed for good before such a wait never runs
// again, not even after a retry by hand.
func Parallel(ctx context.Context, functions ...func(ctx context.Context) error) error {
	parent, err := branchOf(ctx, "Parallel")
	if err != nil {
		return err
	}
	branches, errs := parent.fork(ctx, functions, nil, func(int, bool) {})
	parent.mu.Lock()
	defer parent.mu.Unlock()
	for _, b := range branches {
		parent.waiting = append(parent.waiting, b.waiting...)
	}
	for i, b := range branches {
		for _, failure := range b.queued {
			if parent.waiting == nil || errs[i] == nil || !isCall(failure) {
				parent.queued = append(parent.queued, failure)
			}
		}
	}
	return cmp.Or(parent.refusal(), cmp.Or(errs...))
}

// fork runs each function in a branch of its own, and waits for all. racers is nil unless they race.
func (b *branch) fork(ctx context.Context, functions []func(context.Context) error, racers []*racer, returned func(i int, hasFinished bool)) ([]*branch, []error) {
	branches, errs := make([]*branch, len(functions)), make([]error, len(functions))
	var running sync.WaitGroup
	b.mu.Lock()
	// This branch counts as running again with the winner, or with the last function.
	enclosing, left, isCounted := append(slices.Clip(b.racers), racers...), len(functions), len(functions) == 0
	countRunning(enclosing, max(left-1, 0))
	for i, function := range functions {
		inner := &branch{replay: b.replay, parent: b, racers: b.racers, next: b.next, mustAnnounce: b.mustAnnounce}
		if branches[i] = inner; racers != nil {
			inner.racers = append(slices.Clip(b.racers), racers[i])
		}
		running.Go(func() {
			defer func() {
				b.mu.Lock()
				defer b.mu.Unlock()
				hasFinished := inner.refusal() == nil
				returned(i, hasFinished)
				if left--; !isCounted && (left == 0 || racers != nil && hasFinished) {
					isCounted = true
				} else {
					countRunning(enclosing, -1)
				}
			}()
			b.guard(func() { errs[i] = function(context.WithValue(ctx, scopeKey{}, inner)) })
		})
	}
	b.mu.Unlock()
	running.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, inner := range branches {
		inner.hasJoined, b.next = true, max(b.next, inner.next)
	}
	return branches, errs
}

// Signal sends a signal with a JSON value, or with nil for none. A durable handler waits for it now or later. Signal returns the name
// of the wait that it has ended, or "" if it is early or too late.
//
// A job takes each name once: another value gets [ErrIDReused]. After the end of the job, the error is [ErrWrongState] or [ErrNotFound].
func (c *Client) Signal(ctx context.Context, jobID, name string, value any) (step string, err error) {
	return c.signal(ctx, &pb.SignalJobRequest{JobId: jobID, Name: name}, value, "")
}

// Signal is like [Client.Signal], for the unfinished job of the function that has this [UniqueKey].
func (d *Definition[In, Out]) Signal(ctx context.Context, client *Client, uniqueKey, name string, value any) (step string, err error) {
	return client.signal(ctx, &pb.SignalJobRequest{Function: d.name, UniqueKey: uniqueKey, Name: name}, value, "")
}

// Send is like [Client.Signal], for a message of up to 1 MiB that one [Receive] takes, in the order of arrival. A repetition with the
// same id has no effect. For "", the client creates the id.
func (c *Client) Send(ctx context.Context, jobID, name string, value any, id string) (step string, err error) {
	return c.signal(ctx, &pb.SignalJobRequest{JobId: jobID, Name: name}, value, cmp.Or(id, rand.Text()))
}

// Send is like [Client.Send], for the unfinished job of the function that has this [UniqueKey].
func (d *Definition[In, Out]) Send(ctx context.Context, client *Client, uniqueKey, name string, value any, id string) (step string, err error) {
	return client.signal(ctx, &pb.SignalJobRequest{Function: d.name, UniqueKey: uniqueKey, Name: name}, value, cmp.Or(id, rand.Text()))
}

// SendOrStart is like [Definition.Send], for the job with the option [UniqueKey]. It creates that job with this input if there is
// none, or if the job ends without reading the message. The disposition of the ticket is [Created], [Coalesced], or [SameID] for a
// repeated id.
func (d *Definition[In, Out]) SendOrStart(ctx context.Context, client *Client, input In, name string, value any, id string, options ...Option) (*Ticket[Out], error) {
	message := &pb.SignalJobRequest{Function: d.name, Name: name}
	if err := client.fill(message, value, id); err != nil {
		return nil, err
	}
	id = cmp.Or(id, rand.Text())
	results, err := client.throughMiddleware(ctx, []*Submission{d.Submission(input, options...)}, func(ctx context.Context, jobs []*Submission) ([]SubmitResult, error) {
		spec, err := jobs[0].spec()
		response := new(pb.SendOrStartResponse)
		if err == nil {
			request := &pb.SendOrStartRequest{Namespace: message.Namespace, Job: spec, Name: name, Value: message.Value, Id: id}
			err = client.call(ctx, "JobService/SendOrStart", request, response)
		}
		result := SubmitResult{ID: response.Message.GetJobId(), Disposition: Coalesced, Err: plain(err)}
		if response.Started {
			result.Disposition = Created
		} else if response.Message.GetDuplicate() {
			result.Disposition = SameID
		}
		return []SubmitResult{result}, result.Err
	})
	if err = cmp.Or(err, results[0].Err); err != nil {
		return nil, err
	}
	return &Ticket[Out]{ID: results[0].ID, Disposition: results[0].Disposition, client: client}, nil
}

// fill checks a signal or message, and adds its namespace and its value.
func (c *Client) fill(request *pb.SignalJobRequest, value any, id string) error {
	err := errors.Join(checkText("jobID", request.JobId), checkText("uniqueKey", request.UniqueKey), checkText("name", request.Name), checkText("id", id))
	if err == nil && value != nil {
		request.Value, err = marshal(value, anyLanguage)
	}
	if err != nil {
		return newError(ErrInvalidField, "signal %q: %w", request.Name, err)
	}
	request.Namespace = c.pool.namespace
	return nil
}

// signal sends a message if it gets an id.
func (c *Client) signal(ctx context.Context, request *pb.SignalJobRequest, value any, id string) (string, error) {
	err := c.fill(request, value, id)
	if err != nil {
		return "", err
	}
	response := new(pb.SignalJobResponse)
	if id == "" {
		err = plain(c.call(ctx, "JobService/SignalJob", request, response))
	} else {
		err = plain(c.call(ctx, "JobService/SendMessage", &pb.SendMessageRequest{Message: request, Id: id}, response))
	}
	return response.Step, err
}

// readValue leaves the target unchanged if there is no value.
func readValue(data []byte, target any) error {
	if len(data) == 0 {
		return nil
	}
	if err := unmarshal(data, target); err != nil {
		return invalidStep("the value cannot be read: %w", err)
	}
	return nil
}
