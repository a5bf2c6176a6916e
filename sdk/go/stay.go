package gearmesh

import (
	"context"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// A suspension costs a replay of the whole journal. An attempt with many steps therefore stays for about the time of that replay, and
// asks whether its children have ended.
const (
	// stayStepsMin is the number of steps below which a replay costs less than the questions.
	stayStepsMin = 20
	// replayTime and replayTimePerStep estimate a suspension and a replay.
	replayTime        = 5 * time.Millisecond
	replayTimePerStep = 50 * time.Microsecond
	// stayReplays is the age of an attempt, in such times, from which it no longer stays. Its timers and locks thus end soon.
	stayReplays = 20
)

// stays returns true if the children of this step have ended without a suspension. Only a step without others beside it stays.
func (s *step) stays(ctx context.Context) bool {
	// A replay would begin the time of this deadline anew.
	deadline, _ := ctx.Deadline()
	if !isCall(s.record) || s.parent != nil || s.entry == nil || s.entry.State == pb.EntryState_ENTRY_STATE_ENDED || !deadline.Equal(s.deadline) {
		return false
	}
	s.mu.Lock()
	steps := s.count
	s.mu.Unlock()
	limit := s.job.worker.replayTime + time.Duration(steps)*replayTimePerStep
	if steps < stayStepsMin || time.Since(s.begun) > stayReplays*limit {
		return false
	}
	for begin := time.Now(); time.Since(begin) < limit && s.mayStay(steps); {
		if !sleep(ctx, max(time.Millisecond, min(time.Since(begin), limit-time.Since(begin)))) {
			return false
		}
		result, err := s.write(&pb.StepRecord{Awaited: &pb.Suspension{Steps: []string{s.record.Name}}})
		if err != nil {
			return false
		}
		if ended := result.GetEnded().GetEntries(); len(ended) > 0 && s.mayStay(steps) {
			s.entry = ended[0]
			return true
		}
	}
	return false
}

// mayStay is false if the cluster or the worker needs this attempt to end, or if another step runs or has begun meanwhile.
func (s *step) mayStay(steps int) bool {
	w := s.job.worker
	w.mu.Lock()
	hasFreeSlot := w.phase != phaseStopping && len(w.running) < w.config.Concurrency
	w.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, isActive := range s.active {
		if isActive && name != s.record.Name {
			return false
		}
	}
	return hasFreeSlot && s.mayWait && s.count == steps && s.refusal() == nil
}
