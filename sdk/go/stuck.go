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
	// lostPatience is the time after the latest loss of a job's handlers in which its refused attempts do not count.
	lostPatience    = 10 * time.Minute
	refusalDelayMin = time.Second
	refusalDelayMax = 30 * time.Second
	codeStuck       = "HANDLER_STUCK"
)

// Stuck returns the number of handlers that still run 10 s or more after the end of their attempts. Each keeps a slot until it
// returns, so a liveness probe should fail unless the number is 0.
func (w *Worker) Stuck() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stuck
}

// hasTooManyHandlers reports whether a further handler of the job could take a slot that other jobs need. It needs the mutex.
func (w *Worker) hasTooManyHandlers(jobID string) bool {
	if w.lost[jobID] < handlersPerJob {
		return false
	}
	all := 0
	for _, count := range w.lost {
		all += count
	}
	return 2*(all+1) > w.config.Concurrency
}

// refuse snoozes an attempt while the earlier handlers of its job may still end, and fails it afterwards. It needs the mutex.
func (w *Worker) refuse(a *Assignment) (warning string) {
	waited := lostPatience
	for _, other := range w.running {
		if other.stuckTimer != nil && other.wire.JobId == a.wire.JobId {
			waited = min(waited, time.Since(other.lostAt))
		}
	}
	message := fmt.Sprintf("the handlers of %d earlier attempts still run on this worker, so it starts no further one", w.lost[a.wire.JobId])
	if waited == lostPatience {
		w.report(a, &pb.JobOutcome{Kind: pb.OutcomeKind_OUTCOME_KIND_FAIL, Retryable: true, Error: &pb.JobError{Code: codeStuck, Message: message}})
		return "gearmesh: an attempt fails with " + codeStuck + ", because earlier handlers of its job still run"
	}
	// A snooze has no reason, but `jobs explain` shows the last line of the log.
	line := []byte(message + "\n")
	a.log = &jobLog{job: a, token: a.wire.LeaseToken, tail: line, end: len(line)}
	delay := min(refusalDelayMax, max(refusalDelayMin, waited/2))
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
