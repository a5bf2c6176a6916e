package gearmesh

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const (
	// stuckAfter is the time after the end of its lease from which a running handler is stuck.
	stuckAfter = 10 * time.Second
	// handlersPerJob is the number of handlers that one job may have in any case. The second one lets a job succeed whose first
	// handler hangs.
	handlersPerJob = 2
	// refusalDelay is the snooze of a job whose earlier handlers hold all slots but the last one.
	refusalDelay = time.Minute
)

// Stuck returns the number of handlers that still run 10 s or more after the end of their attempts. Each keeps a slot until it
// returns, so a liveness probe should fail unless the number is 0.
func (w *Worker) Stuck() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	stuck := w.stuck
	for _, one := range w.batchWorkers {
		stuck += one.Stuck()
	}
	return stuck
}

// refuse snoozes an attempt without calling its handler. It needs the mutex.
func (w *Worker) refuse(a *Assignment) (warning string) {
	message := fmt.Sprintf("the handlers of %d earlier attempts still run on this worker, so it starts no further one", w.lost[a.wire.JobId])
	// A snooze has no reason, but `jobs explain` shows the last line of the log.
	line := []byte(message + "\n")
	a.log = &jobLog{job: a, token: a.wire.LeaseToken, tail: line, end: len(line)}
	w.report(a, &pb.JobOutcome{Kind: pb.OutcomeKind_OUTCOME_KIND_SNOOZE, RetryAfter: durationpb.New(refusalDelay)})
	return "gearmesh: a job is snoozed, because its earlier handlers still run: end a handler when its context ends"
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
