package gearmesh

import "time"

// SetReplayTime sets how long the attempts of this worker stay for their children. Call it before the worker runs.
func SetReplayTime(w *Worker, estimate time.Duration) {
	w.replayTime = estimate
}
