package gearmesh

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// Limits of the calls of RecordSteps. Steps that arrive while all calls are in progress share the next one.
const (
	recordCallsMax = 4
	recordsMax     = 64
	recordBytesMax = 512 << 10
)

// journalWriter records the steps of all jobs of a worker.
type journalWriter struct {
	mu    sync.Mutex
	queue []*queuedStep
	calls int
	// warned has the function and text of each warning that was logged.
	warned sync.Map
	cache  valueCache
}

type queuedStep struct {
	record *pb.StepRecord
	// result is set before done receives nil.
	result *pb.StepResult
	done   chan *Error
}

// recordStep returns when the worker is cut off, but the record is still sent: a paused cluster keeps the lease, and the next
// attempt must not repeat finished work.
func (a *Assignment) recordStep(record *pb.StepRecord) (*pb.StepResult, error) {
	waiting, cancel := a.untilCutOff(context.Background())
	defer cancel()
	var result *pb.StepResult
	done := make(chan error, 1)
	a.recording.Go(func() {
		leased, cancel := a.whileLeased(context.Background())
		defer cancel()
		var err error
		result, err = a.sendStep(leased, record)
		done <- err
	})
	select {
	case err := <-done:
		return result, err
	case <-waiting.Done():
		return nil, endedError(waiting, nil).withOutcome(true)
	}
}

// sendStep tries until the context ends.
func (a *Assignment) sendStep(leased context.Context, record *pb.StepRecord) (*pb.StepResult, error) {
	record.LeaseToken, record.Round = a.wire.LeaseToken, new(a.wire.Journal.GetReplay().GetRound())
	for j := &a.worker.journal; leased.Err() == nil; {
		queued := &queuedStep{record: record, done: make(chan *Error, 1)}
		j.mu.Lock()
		if j.queue = append(j.queue, queued); j.calls < recordCallsMax {
			j.calls++
			go j.write(a.worker.client)
		}
		j.mu.Unlock()
		select {
		case <-leased.Done():
		case err := <-queued.done:
			if err == nil {
				a.hasStepped.CompareAndSwap(false, record.Name != "")
				return queued.result, a.loadValues(leased, queued.result.Entry)
			}
			if err.Reason != ErrTimedOut {
				return nil, stepRejection(a.leaseError(err))
			}
		}
	}
	return nil, leaseEnded()
}

// loadValues tries until the context ends.
func (a *Assignment) loadValues(leased context.Context, entries ...*pb.JournalEntry) error {
	cache, missing := &a.worker.journal.cache, map[string]*pb.JournalEntry{}
	for _, entry := range entries {
		if entry.GetValueId() == "" {
			continue
		}
		key := a.wire.JobId + " " + *entry.ValueId
		if value, ok := cache.get(key); ok {
			entry.Value, entry.ValueId = []byte(value), nil
		} else {
			missing[key] = entry
		}
	}
	if len(missing) == 0 {
		return nil
	}
	leased, cancel := a.untilCutOff(leased)
	defer cancel()
	for {
		if err := a.worker.client.loadValues(leased, a.wire.JobId, entries); err == nil {
			break
		} else if !isStall(leased, err) {
			return err
		}
	}
	for key, entry := range missing {
		cache.set(key, entry.Value)
	}
	return nil
}

// loadValues sets the value of the entries that have only its id.
func (c *Client) loadValues(ctx context.Context, jobID string, entries []*pb.JournalEntry) error {
	missing := slices.DeleteFunc(slices.Clone(entries), func(entry *pb.JournalEntry) bool { return entry.GetValueId() == "" })
	for len(missing) > 0 {
		request, response := &pb.ReadStepValuesRequest{Namespace: c.pool.namespace, JobId: jobID}, new(pb.ReadStepValuesResponse)
		for _, entry := range missing {
			request.ValueIds = append(request.ValueIds, *entry.ValueId)
		}
		if err := c.read(ctx, "PayloadService/ReadStepValues", request, response); err != nil {
			return err
		}
		for _, value := range response.Values {
			missing[0].Value, missing[0].ValueId, missing = value, nil, missing[1:]
		}
	}
	return nil
}

func (j *journalWriter) write(client *Client) {
	for batch := j.take(); len(batch) > 0; batch = j.take() {
		request, response := new(pb.RecordStepsRequest), new(pb.RecordStepsResponse)
		for _, queued := range batch {
			request.Steps = append(request.Steps, queued.record)
		}
		failure := client.call(client.pool.open, "WorkerService/RecordSteps", request, response)
		if failure == nil && len(response.Results) != len(batch) {
			failure = newError(errOther, "the node has answered %d of %d steps", len(response.Results), len(batch))
		}
		for i, queued := range batch {
			err := failure
			if err == nil {
				if queued.result = response.Results[i]; response.Results[i].Error != nil {
					err = statusError(response.Results[i].Error)
					err.Message = strings.TrimPrefix(err.Message, fmt.Sprintf("step %q: ", queued.record.Name))
				}
			}
			queued.done <- err
		}
	}
}

// take returns the steps of the next call. If there are none, its caller must end.
func (j *journalWriter) take() []*queuedStep {
	j.mu.Lock()
	defer j.mu.Unlock()
	count := 0
	for size := 0; count < min(len(j.queue), recordsMax) && size < recordBytesMax; count++ {
		size += len(j.queue[count].record.Value) + len(j.queue[count].record.Restart.GetPayload())
	}
	if count == 0 {
		j.calls--
	}
	batch := slices.Clone(j.queue[:count])
	j.queue = slices.Delete(j.queue, 0, count)
	return batch
}

// stepRejection makes an error of the cluster permanent if every attempt would get it.
func stepRejection(err error) error {
	if rejected, ok := errors.AsType[*Error](err); ok && rejected.RetryAfter == 0 {
		switch rejected.Reason {
		case ErrInvalidField, ErrPayloadTooLarge, ErrIDReused, ErrNotFound, ErrLimitReached:
			return invalidStep("%w", err)
		}
	}
	return err
}
