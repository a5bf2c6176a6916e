package gearmesh

import (
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const (
	// stuckAfter is the time after the end of its lease from which a running handler is stuck.
	stuckAfter = 10 * time.Second
	// handlersPerJobMax limits the handlers of one job. The second one lets a job succeed whose first handler hangs.
	handlersPerJobMax = 2
	codeStuck         = "HANDLER_STUCK"
)

// Stuck returns the number of handlers that still run 10 s or more after the end of their attempts. Each keeps a slot until it
// returns, so a liveness probe should fail unless the number is 0.
func (w *Worker) Stuck() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stuck
}

// refusal returns the outcome of an attempt whose job has too many handlers.
func refusal() *pb.JobOutcome {
	message := "the handlers of 2 earlier attempts still run on this worker, so it starts no further one"
	return &pb.JobOutcome{Kind: pb.OutcomeKind_OUTCOME_KIND_FAIL, Retryable: true, Error: &pb.JobError{Code: codeStuck, Message: message}}
}

// watch counts a handler that has lost its lease. It needs the mutex.
func (w *Worker) watch(a *Assignment) {
	w.lost[a.wire.JobId]++
	a.stuckTimer = time.AfterFunc(stuckAfter, func() {
		w.mu.Lock()
		isStuck := a.stuckTimer != nil && w.phase != phaseLeaving
		if a.isStuck = isStuck; isStuck {
			w.stuck++
		}
		w.mu.Unlock()
		if isStuck {
			wake(w.sendable)
			w.log.Warn("gearmesh: a handler is stuck, and keeps a slot: end a handler when its context ends", a.logAttributes()...)
		}
	})
}

// unwatch reverses watch when the handler has returned. It needs the mutex.
func (w *Worker) unwatch(a *Assignment) {
	if a.stuckTimer == nil {
		return
	}
	a.stuckTimer.Stop()
	a.stuckTimer = nil
	if w.lost[a.wire.JobId]--; w.lost[a.wire.JobId] == 0 {
		delete(w.lost, a.wire.JobId)
	}
	if a.isStuck {
		w.stuck--
	}
}
