package gearmesh

import (
	"sync"
	"time"
)

const (
	// mediumPayloadMax is the highest limit for messages that a cluster can have.
	mediumPayloadMax = 512 << 10
	// mediumTimeMax limits the expected transfer time of the unanswered medium payloads. Smaller jobs wait behind them.
	mediumTimeMax = 2500 * time.Millisecond
	// mediumBytesMax limits their total size. A node reads no further in one stream.
	mediumBytesMax = 8 << 20
)

// medium chooses the way of payloads above inlineBytesMax that the cluster accepts in a message. A message costs the cluster much
// less, but only an upload shows its progress. So they are uploaded until an upload has shown a fast line.
type medium struct {
	mu sync.Mutex
	// limit is from the answer to the latest upload.
	limit int
	// bytesPerSecond is the speed of the fastest upload since the last failure of a message.
	bytesPerSecond  float64
	unansweredBytes int
}

func (m *medium) uploaded(size int, took time.Duration, limit uint32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.limit, m.bytesPerSecond = int(limit), max(m.bytesPerSecond, float64(size)/took.Seconds())
}

// take reports whether a payload may be sent in a message now. The caller must then call release.
func (m *medium) take(size int, timeout time.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	room := min(mediumBytesMax, m.bytesPerSecond*min(mediumTimeMax, timeout/4).Seconds())
	if size > m.limit || float64(m.unansweredBytes+size) > room {
		return false
	}
	m.unansweredBytes += size
	return true
}

func (m *medium) release(size int, failed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unansweredBytes -= size
	if failed {
		m.bytesPerSecond = 0
	}
}
