package gearmesh

import (
	"crypto/rand"
	"encoding/binary"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
)

// ids creates ULIDs. Their time is an estimate of the cluster's time, because the cluster rejects ids that are too old or too new.
type ids struct {
	mu sync.Mutex
	// skew is the time of the cluster minus the local time.
	skew time.Duration
	// high and low are the halves of the latest id.
	high, low uint64
}

// observe corrects the estimate. Small differences come from the network, and are ignored.
func (s *ids) observe(serverTime *timestamppb.Timestamp) {
	if serverTime == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if skew := time.Until(serverTime.AsTime()); (skew - s.skew).Abs() > time.Second {
		s.skew = skew
	}
}

// next returns a new id. The ids of one millisecond ascend.
func (s *ids) next() string {
	s.mu.Lock()
	if ms := uint64(max(0, time.Now().Add(s.skew).UnixMilli())); ms == s.high>>16 {
		s.low++
	} else {
		var random [16]byte
		rand.Read(random[:])
		// The cleared top bit leaves room for counting.
		s.high, s.low = ms<<16|uint64(binary.BigEndian.Uint16(random[:])), binary.BigEndian.Uint64(random[8:])>>1
	}
	high, low := s.high, s.low
	s.mu.Unlock()
	return ulid(high, low)
}

func ulid(high, low uint64) string {
	var text [26]byte
	for i := len(text) - 1; i >= 0; i-- {
		text[i] = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"[low&31]
		high, low = high>>5, low>>5|high<<59
	}
	return string(text[:])
}
