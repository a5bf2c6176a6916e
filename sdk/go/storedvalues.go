package gearmesh

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"sync"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const (
	cacheBytesMax = 64 << 20
	// cacheEntryBytes estimates the memory for a key and its entry.
	cacheEntryBytes = 400
	// callsMax is the limit of ListInputsRequest.Calls, and of the children in its answer.
	callsMax = 1000
)

// valueCache has large values and final results of steps, which each replay needs. It drops the oldest first.
type valueCache struct {
	mu     sync.Mutex
	values map[string]string
	keys   []string
	bytes  int
}

func (c *valueCache) get(key string) (string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, ok := c.values[key]
	return value, ok
}

func (c *valueCache) set(key string, value []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.values[key]; ok {
		return
	}
	if c.values == nil {
		c.values = map[string]string{}
	}
	c.values[key], c.keys, c.bytes = string(value), append(c.keys, key), c.bytes+len(value)+cacheEntryBytes
	for ; c.bytes > cacheBytesMax; c.keys = c.keys[1:] {
		c.bytes -= len(c.values[c.keys[0]]) + cacheEntryBytes
		delete(c.values, c.keys[0])
	}
}

// childrenKey has the end of the group, which is another one after a restore, or a retry of a child.
func childrenKey(entry *pb.JournalEntry) string {
	return entry.GroupId + " " + strconv.FormatInt(endMs(entry), 10)
}

func childCount(entry *pb.JournalEntry) int {
	count, _ := strconv.Atoi(string(entry.Value))
	return count
}

// children yields those of the step. It reads them together with those of the later steps.
func (s *step) children() iter.Seq2[*Predecessor, error] {
	return func(yield func(*Predecessor, error) bool) {
		inputs, err := s.knownChildren()
		if err != nil {
			yield(nil, err)
		} else if inputs == nil {
			s.job.inputs(s.leased, &s.record.Name)(yield)
		}
		for _, input := range inputs {
			if !yield(s.job.predecessor(input), nil) {
				return
			}
		}
	}
}

// knownChildren returns nil if they must be read page by page.
func (s *step) knownChildren() ([]*pb.Input, error) {
	s.reading.Lock()
	defer s.reading.Unlock()
	if s.lacksChildren(s.entry) {
		if err := s.readChildren(); err != nil {
			return nil, err
		}
	}
	if inputs := s.read[s.entry.GroupId]; inputs != nil {
		delete(s.read, s.entry.GroupId)
		return inputs, nil
	}
	cached, _ := s.job.worker.journal.cache.get(childrenKey(s.entry))
	page := new(pb.ListInputsResponse)
	if err := proto.Unmarshal([]byte(cached), page); err != nil {
		return nil, fmt.Errorf("gearmesh: cached results: %w", err)
	}
	return page.Inputs, nil
}

func (r *replay) lacksChildren(entry *pb.JournalEntry) bool {
	_, isCached := r.job.worker.journal.cache.get(childrenKey(entry))
	return !isCached && r.read[entry.GroupId] == nil && childCount(entry) > 0 && childCount(entry) <= callsMax
}

func (s *step) readChildren() error {
	steps, names := []*pb.JournalEntry{s.entry}, []string{s.record.Name}
	for _, later := range s.steps[min(s.positions[s.record.Name]+1, len(s.steps)):] {
		if later.Kind == s.entry.Kind && later.EndedAt != nil && later.ErrorCode == "" && len(steps) < callsMax && s.lacksChildren(later) {
			steps, names = append(steps, later), append(names, later.Name)
		}
	}
	request, page := &pb.ListInputsRequest{LeaseToken: s.job.wire.LeaseToken, Calls: &pb.Suspension{Steps: names}}, new(pb.ListInputsResponse)
	if err := s.job.call(s.leased, "WorkerService/ListInputs", request, page); err != nil {
		return s.job.leaseError(err.withOutcome(false))
	}
	groups := map[string][]*pb.Input{}
	for _, input := range page.Inputs {
		groups[input.GroupId] = append(groups[input.GroupId], input)
	}
	for _, entry := range steps {
		inputs := groups[entry.GroupId]
		if len(inputs) != childCount(entry) {
			continue
		}
		s.read[entry.GroupId] = inputs
		if !slices.ContainsFunc(inputs, func(m *pb.Input) bool { return m.State != pb.JobState_JOB_STATE_SUCCEEDED || m.ResultBlob != nil }) {
			if data, err := proto.Marshal(&pb.ListInputsResponse{Inputs: inputs}); err == nil {
				s.job.worker.journal.cache.set(childrenKey(entry), data)
			}
		}
	}
	return nil
}
