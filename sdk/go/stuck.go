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
	handlersPerJob  = 2
	refusalDelayMin = time.Second
	refusalDelayMax = 30 * time.Second
)

// Stuck returns the number of handlers that still run 10 s or more after the end of their attempts. Each keeps a slot until it
// returns, so a liveness probe should fail unless the number is 0.
func (w *Worker) Stuck() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stuck
}

// hasTooManyHandlers reports whether the earlier handlers of the job hold all slots but the last one. It needs the mutex.
func (w *Worker) hasTooManyHandlers(jobID string) bool {
	return w.lost[jobID] >= max(handlersPerJob, w.config.Concurrency-1)
}

// refuse snoozes an attempt. The delay grows with the time since the latest loss, because a handler that is only slow ends soon.
// It needs the mutex.
func (w *Worker) refuse(a *Assignment) (warning string) {
	delay := refusalDelayMax
	for _, other := range w.running {
		if other.stuckTimer != nil && other.wire.JobId == a.wire.JobId {
			delay = min(delay, max(refusalDelayMin, time.Since(other.lostAt)/2))
		}
	}
	message := fmt.Sprintf("the handlers of %d earlier attempts still run on this worker, so it starts no further one", w.lost[a.wire.JobId])
	// A snooze has no reason, but `jobs explain` shows the last line of the log.
	line := []byte(message + "\n")
	a.log = &jobLog{job: a, token: a.wire.LeaseToken, tail: line, end: len(line)}
	w.report(a, &pb.JobOutcome{Kind: pb.OutcomeKind_OUTCOME_KIND_SNOOZE, RetryAfter: durationpb.New(delay)})
	return "gearmesh: a job is snoozed, because its earlier handlers still run: end a handler when its context ends"
}

// watch counts a handler that has lost its lease. It needs the mutex.
func (w *Worker) watch(a *Assignment) {
	w.lost[a.wire.JobId]++
	a.lostAt = time.Now()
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
