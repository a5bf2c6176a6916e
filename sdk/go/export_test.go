package gearmesh

import "time"

// RaiseReplayTime multiplies how long the attempts of this worker stay for their children. Call it before the worker runs.
func RaiseReplayTime(w *Worker, factor int) {
	w.replayTime *= time.Duration(factor)
}
