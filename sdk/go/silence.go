package gearmesh

import (
	"sync"
	"time"
)

const (
	silenceCheck = 500 * time.Millisecond
	// arrivingBytes between two checks show a frame on its way. The pings and reports of fitness on the same connection have fewer.
	arrivingBytes = 500
)

// silence ends a Work stream on which no data arrives.
type silence struct {
	mu           sync.Mutex
	limit, spent time.Duration
	// receivedAt is the time of the latest data.
	receivedAt time.Time
}

// reset records a frame, and sets the time limit for the next data.
func (q *silence) reset(limit time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.limit, q.spent, q.receivedAt = limit, 0, time.Now()
}

// watch returns when the stream has ended; with true if the silence was the reason.
func (q *silence) watch(s *stream) bool {
	for before := s.conn.received.Load(); sleep(s.ctx, silenceCheck); {
		received := s.conn.received.Load()
		q.mu.Lock()
		if q.spent += silenceCheck; received-before >= arrivingBytes {
			q.spent, q.receivedAt = 0, time.Now()
		}
		expired := q.spent > q.limit
		q.mu.Unlock()
		if before = received; expired {
			s.abort(connectionLost("%s has sent nothing for too long", s.conn.node.address))
			return true
		}
	}
	return false
}
