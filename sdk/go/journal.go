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
}

type queuedStep struct {
	record *pb.StepRecord
	// entry is set before done receives nil.
	entry *pb.JournalEntry
	done  chan *Error
}

// recordStep tries until the context ends. The entry is nil for a new RUN.
func (a *Assignment) recordStep(leased context.Context, record *pb.StepRecord) (*pb.JournalEntry, error) {
	record.LeaseToken = a.wire.LeaseToken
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
				a.hasStepped.Store(true)
				return queued.entry, nil
			}
			if err.Reason != ErrTimedOut {
				return nil, stepRejection(a.leaseError(err))
			}
		}
	}
	return nil, leaseEnded()
}

func (j *journalWriter) write(client *Client) {
	for batch := j.take(); len(batch) > 0; batch = j.take() {
		request, response := new(pb.RecordStepsRequest), new(pb.RecordStepsResponse)
		for _, queued := range batch {
			request.Steps = append(request.Steps, queued.record)
		}
		failure := client.call(client.pool.open, "WorkerService/RecordSteps", request, response, needsLevel6)
		if failure == nil && len(response.Results) != len(batch) {
			failure = newError(errOther, "the node has answered %d of %d steps", len(response.Results), len(batch))
		}
		for i, queued := range batch {
			err := failure
			if err == nil {
				if queued.entry = response.Results[i].Entry; response.Results[i].Error != nil {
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
		size += len(j.queue[count].record.Value)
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
