package gearmesh

import (
	"testing"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

func TestRefusalOfAHangingJob(t *testing.T) {
	for _, c := range []struct{ latest, delay time.Duration }{
		{latest: 0, delay: time.Second},
		{latest: 24 * time.Hour, delay: 30 * time.Second},
	} {
		w := NewWorker(nil, WorkerConfig{Concurrency: 3})
		for i, ago := range []time.Duration{48 * time.Hour, c.latest, 0} {
			a := &Assignment{wire: &pb.Assignment{JobId: []string{"job", "job", "other"}[i]}}
			w.running[uint64(i)] = a
			w.watch(a)
			a.stuckTimer.Stop()
			a.lostAt = a.lostAt.Add(-ago)
		}
		w.refuse(&Assignment{wire: &pb.Assignment{JobId: "job"}})
		if got := w.sendQueue.outcomes[0]; got.Kind != pb.OutcomeKind_OUTCOME_KIND_SNOOZE || got.RetryAfter.AsDuration() != c.delay {
			t.Errorf("%v after the latest loss: %v", c.latest, got)
		}
	}
}
