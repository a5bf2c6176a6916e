package gearmesh

import (
	"fmt"
	"log/slog"
	"strings"
	"time"
	"unicode/utf8"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const (
	// logBytesKept is the size of the text that the cluster keeps of an attempt.
	logBytesKept = 64 << 10
	// logInterval is the shortest time between two transmissions before the outcome. The nodes write each of them to disk.
	logInterval = time.Second
)

// Logf adds a line to the log of the attempt, which the dashboard and the command line show. The cluster keeps the newest 64 KiB.
func (a *Assignment) Logf(format string, args ...any) {
	a.appendLog(strings.TrimSuffix(fmt.Sprintf(format, args...), "\n") + "\n")
}

// Logger returns a logger that writes records from the level Info on to the log of the attempt. slog.NewMultiHandler can combine
// its handler with that of the program.
func (a *Assignment) Logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(logWriter{a}, nil))
}

type logWriter struct{ job *Assignment }

func (l logWriter) Write(line []byte) (int, error) {
	l.job.appendLog(string(line))
	return len(line), nil
}

// jobLog is the log of one attempt. Nodes do not confirm logs, so each new stream sends the newest text again. The cluster
// recognises repeated text by its offset. The mutex of the worker guards all fields.
type jobLog struct {
	job   *Assignment
	token uint64
	// tail is the end of the log.
	tail []byte
	// end counts all logged bytes, and sent those before the latest transmission on this stream.
	end, sent int
	// queued is true while the log is in the send queue, and paused during logInterval.
	queued, paused bool
}

func (a *Assignment) appendLog(line string) {
	line = strings.ToValidUTF8(line, "\uFFFD")
	w := a.worker
	w.mu.Lock()
	defer w.mu.Unlock()
	if !a.live {
		return
	}
	if a.log == nil {
		a.log = &jobLog{job: a, token: a.wire.LeaseToken}
	}
	log := a.log
	log.end += len(line)
	if log.tail = append(log.tail, line[max(0, len(line)-logBytesKept):]...); len(log.tail) > 2*logBytesKept {
		log.tail = log.tail[:copy(log.tail, log.tail[len(log.tail)-logBytesKept:])]
	}
	if !log.paused {
		w.flushLog(log)
	}
}

func (l *jobLog) unsent() int { return min(l.end-l.sent, logBytesKept) }

// The following methods need the mutex.

func (w *Worker) flushLog(log *jobLog) {
	if log != nil && !log.queued && log.unsent() > 0 {
		log.queued = true
		w.sendQueue.logs = append(w.sendQueue.logs, log)
		wake(w.sendable)
	}
}

func (w *Worker) resendLog(a *Assignment) {
	if a.log != nil {
		a.log.sent = 0
		w.flushLog(a.log)
	}
}

func (w *Worker) takeLog(log *jobLog) *pb.AppendLogRequest {
	text := log.tail[len(log.tail)-log.unsent():]
	for len(text) > 0 && !utf8.RuneStart(text[0]) {
		text = text[1:]
	}
	log.sent, log.queued = log.end, false
	if log.job.live && !log.paused {
		log.paused = true
		time.AfterFunc(logInterval, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			if log.paused = false; log.job.live {
				w.flushLog(log)
			}
		})
	}
	return &pb.AppendLogRequest{LeaseToken: log.token, Text: string(text), Offset: new(uint64(log.end - len(text)))}
}
