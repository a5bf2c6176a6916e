package gearmesh

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// accept takes an assignment, and ends the previous lease of its job. It returns the attempt with a warning if earlier handlers of
// the job still run. It needs the mutex.
func (w *Worker) accept(m *pb.Assignment) (a *Assignment, warning string) {
	w.sendQueue.acks = append(w.sendQueue.acks, m.LeaseToken)
	if w.running[m.LeaseToken] != nil || w.unanswered[m.LeaseToken] != nil {
		return nil, ""
	}
	w.sendQueue.assigned++
	a = newAssignment(w, m)
	h := w.handlers[m.Function]
	w.lose(w.latest[m.JobId])
	switch {
	case w.phase != phaseRunning, h == nil:
		w.report(a, a.release())
	case w.batcher == nil && w.lost[m.JobId] >= max(handlersPerJob, w.config.Concurrency-1),
		w.batcher != nil && w.lost[m.JobId] >= hungPerJob:
		warning = w.refuse(a)
	default:
		a.live, a.handler = true, h.run
		if h.offer.GetAtMostOnce() && m.Attempt > 1 {
			a.handler = secondStart
		}
		a.ctx, a.cancel = context.WithCancelCause(w.values)
		if m.Deadline != nil {
			a.deadline = time.Now().Add(time.Until(m.Deadline.AsTime()) - w.session.skew)
		}
		if w.batcher != nil {
			if warning = w.batcher.warning(a); !w.batcher.admit(a) {
				w.end(a, context.Canceled)
				w.report(a, &pb.JobOutcome{Kind: pb.OutcomeKind_OUTCOME_KIND_RELEASE, Reason: "KEEP_PLACE"})
				// The batch before this job may be complete now.
				w.sendQueue.unstarted = append(w.sendQueue.unstarted, a)
				return a, warning
			}
		}
		w.running[m.LeaseToken], w.latest[m.JobId] = a, a
		w.sendQueue.unstarted = append(w.sendQueue.unstarted, a)
		if w.lost[m.JobId] > 0 {
			warning = "gearmesh: a job starts again while its earlier handler still runs: end a handler when its context ends"
		}
	}
	return a, warning
}

// free empties the slot of an attempt. It needs the mutex.
func (w *Worker) free(a *Assignment) {
	delete(w.running, a.wire.LeaseToken)
	if w.latest[a.wire.JobId] == a {
		delete(w.latest, a.wire.JobId)
	}
	w.unwatch(a)
	if a.batch != nil {
		w.batcher.leave(a)
	}
	if a.batchCall != nil {
		a.batchCall.leave()
	}
}

// cancelJob asks the handler to stop. A job that waits for its batch ends at once. It needs the mutex.
func (w *Worker) cancelJob(a *Assignment, cause *CancelledError) {
	a.cancel(cause)
	if a.batch != nil && a.live && !a.started {
		w.end(a, cause)
		w.report(a, outcomeOf(cause, cause, false))
	}
}

// launch starts the oldest jobs that wait for their acknowledgement.
func (w *Worker) launch(count int) {
	w.mu.Lock()
	jobs := w.sendQueue.unstarted[:count]
	w.sendQueue.unstarted = append([]*Assignment(nil), w.sendQueue.unstarted[count:]...)
	if w.batcher != nil {
		w.batcher.launch(jobs)
		w.mu.Unlock()
		return
	}
	started := jobs[:0]
	for _, a := range jobs {
		if a.started = a.live; a.started {
			started = append(started, a)
		}
	}
	w.mu.Unlock()
	w.launching.Add(int32(len(started)))
	go w.work(&launchedJobs{jobs: started})
}

// launchedJobs holds jobs that were launched together.
type launchedJobs struct {
	jobs  []*Assignment
	taken atomic.Int32
	// hasSpare is true while a goroutine for them has been created and has not begun to run.
	hasSpare atomic.Bool
}

// work runs some of the jobs. A spare goroutine takes over the rest if a handler waits, so short jobs share a few goroutines,
// and no job waits for the end of another.
func (w *Worker) work(b *launchedJobs) {
	b.hasSpare.Store(false)
	for taken := int(b.taken.Add(1)); taken <= len(b.jobs); taken = int(b.taken.Add(1)) {
		if taken < len(b.jobs) && b.hasSpare.CompareAndSwap(false, true) {
			go w.work(b)
		}
		a := b.jobs[taken-1]
		b.jobs[taken-1] = nil
		w.execute(a)
	}
}

// execute runs an attempt, and frees its slot.
func (w *Worker) execute(a *Assignment) {
	if w.launching.Add(-1) == 0 {
		wake(w.launched)
	}
	ctx := a.ctx
	if !a.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, a.deadline)
		defer cancel()
	}
	var message *pb.JobOutcome
	defer func() {
		if message == nil {
			// A method of the error has panicked, or the handler has called runtime.Goexit.
			message = w.failed(ctx, a, panicFailure(recover()))
		}
		a.recording.Wait()
		w.mu.Lock()
		defer w.mu.Unlock()
		if a.live {
			if message.Kind != pb.OutcomeKind_OUTCOME_KIND_COMPLETE && a.isInterrupted() {
				message = a.release()
			}
			w.end(a, context.Canceled)
			w.report(a, message)
		}
		w.free(a)
		wake(w.sendable)
		wake(w.changed)
	}()
	err := a.run(ctx)
	if err == nil {
		message, err = w.completed(a)
	}
	if err != nil {
		message = w.failed(ctx, a, err)
	}
}

// run loads the payload, and calls the middleware and the handler.
func (a *Assignment) run(ctx context.Context) error {
	if blob := a.wire.PayloadBlob; blob != nil {
		request := &pb.DownloadPayloadRequest{JobId: a.wire.JobId, Part: pb.PayloadPart_PAYLOAD_PART_PAYLOAD, LeaseToken: a.wire.LeaseToken}
		data, err := a.worker.client.transfers.download(ctx, request, blob)
		if err != nil {
			return a.leaseError(err)
		}
		a.Payload.Data = data
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	a.watched.Context, a.watched.scope = ctx, a
	err := recovering(a.handler)(&a.watched, a)
	if refused := a.refusedStep.Load(); err == nil && refused != nil {
		return *refused
	}
	if err == nil && a.watched.observed.Load() && a.isInterrupted() {
		return context.Cause(a.ctx)
	}
	return err
}

// isInterrupted is true if the worker, and not the job, has ended the context. A handler that gives up then returns its job.
func (a *Assignment) isInterrupted() bool {
	cause := context.Cause(a.ctx)
	return errors.Is(cause, ErrStopping) || errors.Is(cause, ErrLeaseLost)
}

// watchedContext shows whether its user could have noticed its end. If so, a nil error after that end may mean that it has given up.
type watchedContext struct {
	context.Context
	observed atomic.Bool
	// scope is the value of scopeKey.
	scope any
}

func (c *watchedContext) Value(key any) any {
	if key == (scopeKey{}) {
		return c.scope
	}
	return c.Context.Value(key)
}

func (c *watchedContext) Done() <-chan struct{} {
	c.observed.Store(true)
	return c.Context.Done()
}

func (c *watchedContext) Err() error {
	c.observed.Store(true)
	return c.Context.Err()
}

// completed returns the outcome of a handler that has succeeded. It uploads a large result.
func (w *Worker) completed(a *Assignment) (*pb.JobOutcome, error) {
	message := &pb.JobOutcome{Kind: pb.OutcomeKind_OUTCOME_KIND_COMPLETE, Result: a.result.Data, ResultContentType: a.result.ContentType}
	if len(a.result.Data) == 0 {
		return message, nil
	}
	w.mu.Lock()
	size, inlineBytes := uint64(len(a.result.Data)), w.session.inlineBytes
	w.mu.Unlock()
	if size <= inlineBytes {
		return message, nil
	}
	// The result still counts after a cancellation, so only the end of the lease ends the upload.
	ctx, cancel := a.whileLeased(context.Background())
	defer cancel()
	blob, err := w.client.transfers.upload(ctx, a.result.Data)
	if err != nil && err.Reason == ErrPayloadTooLarge {
		return tooLarge(message, err), nil
	}
	message.Result, message.ResultBlob = nil, blob
	return message, plain(err)
}

// failed returns the outcome of a handler that has returned an error, and logs a failure that counts.
func (w *Worker) failed(ctx context.Context, a *Assignment, err error) *pb.JobOutcome {
	w.mu.Lock()
	live, inlineBytes := a.live && !a.isInterrupted(), w.session.inlineBytes
	w.mu.Unlock()
	message := outcomeOf(err, context.Cause(ctx), a.wire.Key != "")
	if failure := message.Error; live && failure != nil {
		if uint64(len(failure.Details)+messageTextMax) > inlineBytes {
			failure.Details = nil
		}
		if shared := a.shared.Load(); shared != nil {
			_, isCancelled := context.Cause(ctx).(*CancelledError)
			if message.Retryable = !isCancelled; shared.isLogged.Swap(true) {
				return message
			}
		}
		final := !message.Retryable || a.IsLastAttempt()
		attributes := a.logAttributes("code", failure.Code, "final", final, "error", err)
		if failure.Code == codePanic {
			w.log.ErrorContext(ctx, "gearmesh: a handler has panicked", append(attributes, "stack", failure.Stack)...)
		} else {
			w.log.WarnContext(ctx, "gearmesh: an attempt has failed", attributes...)
		}
	}
	return message
}

// end marks that the worker sends nothing more for the handler of a job, and ends its context. It needs the mutex.
func (w *Worker) end(a *Assignment, cause error) {
	a.live = false
	a.cancel(cause)
	if a.endLease != nil {
		a.endLease()
	}
	if !a.started {
		w.free(a)
		wake(w.sendable)
		wake(w.changed)
	}
}

// lose ends a job without an outcome. It needs the mutex, and returns false if the job has already ended.
func (w *Worker) lose(a *Assignment) bool {
	if a == nil || !a.live {
		return false
	}
	w.end(a, ErrLeaseLost)
	w.sendQueue.forget(a.wire.LeaseToken)
	// The jobs of a batch share one handler, which is watched through the last of them.
	if a.started && (a.batch == nil || w.batcher.lose(a)) {
		w.watch(a)
	}
	return true
}

func (w *Worker) loseLease(token uint64, why string) {
	w.mu.Lock()
	a := w.running[token]
	lost := w.lose(a)
	w.mu.Unlock()
	if lost {
		w.logLost(why, a)
	}
}

// leaseError returns the error of a call that needs the lease, and stops the handler if the node has rejected the lease.
func (a *Assignment) leaseError(err *Error) error {
	if err != nil && errors.Is(err, ErrLeaseLost) {
		// The error may make the handler give up.
		a.watched.observed.Store(true)
		if err.Reason == ErrLeaseLost {
			a.worker.loseLease(a.wire.LeaseToken, err.Message)
		}
	}
	return plain(err)
}
