package gearmesh

import (
	"testing"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

func TestRefusalOfAHangingJob(t *testing.T) {
	for _, c := range []struct{ latest, delay time.Duration }{
		{latest: 0, delay: time.Second},
		{latest: 2 * time.Minute, delay: 30 * time.Second},
		{latest: 10 * time.Minute, delay: 0},
	} {
		w := NewWorker(nil, WorkerConfig{Concurrency: 3})
		for i, ago := range []time.Duration{time.Hour, c.latest, 0} {
			a := &Assignment{wire: &pb.Assignment{JobId: []string{"job", "job", "other"}[i]}}
			w.running[uint64(i)] = a
			w.watch(a)
			a.stuckTimer.Stop()
			a.lostAt = a.lostAt.Add(-ago)
		}
		if got := w.snoozeFor("job"); got != c.delay {
			t.Errorf("%v after the latest loss: %v", c.latest, got)
		}
	}
}
