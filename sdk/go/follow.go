package gearmesh

import (
	"cmp"
	"context"
	"iter"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// EventKind is the type of an [Event]. Later releases may add others.
type EventKind string

const (
	// EventAccepted is the first event. It has the state and the progress at that moment.
	EventAccepted EventKind = "accepted"
	// EventQueued reports that the job waits for a worker again, or for the end of a snooze.
	EventQueued EventKind = "queued"
	// EventStarted reports the start of an attempt.
	EventStarted EventKind = "started"
	// EventProgress reports a call of [Assignment.Progress]. Of several quick reports, only the last may arrive.
	EventProgress EventKind = "progress"
	// EventData carries one chunk of [Assignment.SendData].
	EventData EventKind = "data"
	// EventDataGap reports that chunks are missing and will not arrive.
	EventDataGap EventKind = "gap"
	// EventAttemptFailed reports a failure after which the job is retried.
	EventAttemptFailed EventKind = "attempt-failed"
	// EventCancelling reports that the worker was asked to cancel the job.
	EventCancelling EventKind = "cancelling"
	// EventEnded is the last event.
	EventEnded EventKind = "ended"
)

// Event is a change of a job. Fields that do not belong to its kind are zero.
type Event struct {
	Kind  EventKind
	JobID string
	// Attempt counts from 1. It is 0 before the first attempt.
	Attempt int
	// State is the state after the event. It is empty for progress and data.
	State    State
	Worker   string
	Progress Progress
	Data     []byte
	// Err is the error of a failed attempt, or of a job that has ended without success.
	Err *JobError
}

// Watch yields the events of a job, from its current state to its end. After an error, the iteration ends.
func (c *Client) Watch(ctx context.Context, id string) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		more := true
		_, err := c.follow(ctx, id, &follower{observe: func(event Event) {
			if more = more && yield(event, nil); !more {
				cancel()
			}
		}})
		if err != nil && more {
			yield(Event{}, err)
		}
	}
}

// result waits for the end of a job.
func (c *Client) result(ctx context.Context, id string, f *follower) (Payload, error) {
	end, err := c.follow(ctx, id, f)
	if err == nil && end.ResultBlob != nil {
		request := &pb.DownloadPayloadRequest{JobId: id, Part: pb.PayloadPart_PAYLOAD_PART_RESULT}
		end.Result, err = c.pool.download(ctx, request, end.ResultBlob)
	}
	if err != nil {
		err = err.withOutcome(false)
		err.JobID = id
		return Payload{}, err
	}
	if end.State != pb.JobState_JOB_STATE_SUCCEEDED {
		if end.Error == nil {
			end.Error = new(pb.JobError)
		}
		return Payload{}, jobError(id, end.State, end.Error)
	}
	return Payload{end.Result, end.ResultContentType}, nil
}

// follow returns the last event of a job. It reads the subscription of the follower, if there is one, and continues with WatchJob.
func (c *Client) follow(ctx context.Context, id string, f *follower) (*pb.JobEvent, *Error) {
	if c.recorder != nil {
		return nil, newError(ErrWrongState, "a recorder runs no jobs: use gearmeshtest.StartNode")
	}
	for open := f.subscription != nil; open; {
		var event *pb.JobEvent
		select {
		case event, open = <-f.subscription.events:
			if open && f.read(event) {
				f.subscription = nil
				return event, nil
			}
		case <-ctx.Done():
			return nil, endedError(ctx, nil)
		}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// The limit runs only while no node serves the call.
	limit := time.AfterFunc(c.pool.timeout, func() { cancel(context.DeadlineExceeded) })
	defer limit.Stop()
	r := route{pool: c.pool}
	for {
		stream, err := r.open(ctx, "JobService/WatchJob", &pb.WatchJobRequest{Namespace: c.pool.namespace, JobId: id})
		var servedAt time.Time
		for err == nil {
			event := new(pb.JobEvent)
			if err = stream.next(event); err != nil {
				stream.close()
				break
			}
			if servedAt.IsZero() {
				servedAt = time.Now()
				limit.Stop()
			}
			if f.read(event) {
				return event, nil
			}
		}
		if !servedAt.IsZero() {
			limit.Reset(c.pool.timeout)
			if time.Since(servedAt) > stableAfter {
				r.progressed()
			}
		}
		if !r.retry(ctx, err) {
			return nil, err.withOutcome(false)
		}
	}
}

// follower turns the messages of several streams into one sequence of events. Each new stream repeats earlier events.
type follower struct {
	// observe is nil if the caller needs only the result.
	observe func(Event)
	// subscription is set together with the result of the submission.
	subscription *subscription

	accepted bool
	// nextChunk is the number of the next data chunk of the lease. Attempts can repeat their numbers.
	lease, nextChunk uint64
	// isRunning is true from the start of that lease until its end.
	isRunning bool
	// failed is the latest failure.
	failed *pb.JobEvent
}

// enter counts from 0 if the message belongs to a later lease. It returns false for an earlier one.
func (f *follower) enter(m *pb.JobEvent) bool {
	if m.GetLease() > f.lease {
		f.lease, f.nextChunk, f.isRunning = m.GetLease(), 0, false
	}
	return m.Lease == nil || m.GetLease() == f.lease
}

func (f *follower) isNewFailure(m *pb.JobEvent) bool {
	order := 0
	if m.FailedAt != nil && f.failed.GetFailedAt() != nil {
		order = m.FailedAt.AsTime().Compare(f.failed.FailedAt.AsTime())
	}
	return cmp.Or(order, cmp.Compare(m.Attempt, f.failed.GetAttempt())) > 0
}

// read reports the new events in a message, and returns true for the last one.
func (f *follower) read(m *pb.JobEvent) bool {
	ended := m.Kind == pb.JobEventKind_JOB_EVENT_KIND_ENDED
	if f.observe == nil {
		return ended
	}
	event := Event{JobID: m.JobId, Attempt: int(m.Attempt), State: stateOf(m.State), Worker: m.Worker}
	event.Progress, event.Err = progressOf(m.Progress), jobError(m.JobId, m.State, m.Error)
	switch m.Kind {
	case pb.JobEventKind_JOB_EVENT_KIND_ACCEPTED:
		f.isRunning = f.isRunning && event.State != Queued && event.State != Scheduled
		if !f.accepted {
			event.Kind, f.accepted = EventAccepted, true
		} else if m.Progress != nil {
			event = Event{Kind: EventProgress, JobID: m.JobId, Attempt: event.Attempt, Progress: event.Progress}
		}
	case pb.JobEventKind_JOB_EVENT_KIND_QUEUED:
		event.Kind, f.isRunning = EventQueued, false
	case pb.JobEventKind_JOB_EVENT_KIND_STARTED:
		if f.enter(m) && !f.isRunning {
			event.Kind, f.isRunning = EventStarted, true
		}
	case pb.JobEventKind_JOB_EVENT_KIND_PROGRESS:
		event.Kind = EventProgress
	case pb.JobEventKind_JOB_EVENT_KIND_DATA:
		for i, chunk := range m.Data {
			if number := m.DataFirst + uint64(i); f.enter(m) && number >= f.nextChunk {
				f.nextChunk = number + 1
				f.observe(Event{Kind: EventData, JobID: m.JobId, Attempt: event.Attempt, Data: chunk})
			}
		}
	case pb.JobEventKind_JOB_EVENT_KIND_DATA_GAP:
		if m.Attempt == 0 && m.GetLease() != 0 {
			event.Kind = EventDataGap
		} else if f.enter(m) && m.GapTo >= f.nextChunk {
			event.Kind, f.nextChunk = EventDataGap, m.GapTo+1
		}
	case pb.JobEventKind_JOB_EVENT_KIND_ATTEMPT_FAILED:
		if f.isNewFailure(m) {
			event.Kind, f.failed, f.isRunning = EventAttemptFailed, m, false
		}
	case pb.JobEventKind_JOB_EVENT_KIND_CANCELLING:
		event.Kind = EventCancelling
	case pb.JobEventKind_JOB_EVENT_KIND_ENDED:
		event.Kind = EventEnded
	}
	if event.Kind != "" {
		f.observe(event)
	}
	return ended
}

// leave ends the subscription of a caller that has given up.
func (f *follower) leave() {
	if sub := f.subscription; sub != nil {
		sub.submitter.mu.Lock()
		defer sub.submitter.mu.Unlock()
		sub.submitter.drop(sub.number)
	}
}

// subscription receives the events of one job from the SubmitStream. The channel is closed when the stream no longer follows it.
type subscription struct {
	submitter *submitter
	number    uint64
	events    chan *pb.JobEvent
	onlyEnd   bool
}

// The methods attach, detach and drop need the mutex.

func (s *submitter) attach(number uint64, job *pending) {
	if !job.waiting {
		s.unfollow = append(s.unfollow, number)
		wake(s.signal)
		return
	}
	f, buffered := job.submission.follower, 1
	if f.observe != nil {
		buffered = 256
	}
	f.subscription = &subscription{s, number, make(chan *pb.JobEvent, buffered), f.observe == nil}
	s.followed[number] = f.subscription
}

func (s *submitter) detach(number uint64) {
	close(s.followed[number].events)
	delete(s.followed, number)
}

func (s *submitter) drop(number uint64) {
	if s.followed[number] != nil {
		s.detach(number)
		s.unfollow = append(s.unfollow, number)
		wake(s.signal)
	}
}

// joinData makes one event of consecutive chunks. A burst of chunks would otherwise fill the channel of the fastest caller.
func joinData(events []*pb.FollowedEvent) []*pb.FollowedEvent {
	const data = pb.JobEventKind_JOB_EVENT_KIND_DATA
	joined := events[:0]
	for _, next := range events {
		if n := len(joined); n > 0 && joined[n-1].Number == next.Number {
			a, b := joined[n-1].Event, next.Event
			if a.GetKind() == data && b.GetKind() == data && a.GetLease() == b.GetLease() && a.DataFirst+uint64(len(a.Data)) == b.DataFirst {
				a.Data = append(a.Data, b.Data...)
				continue
			}
		}
		joined = append(joined, next)
	}
	return joined
}

// dispatch never waits for a caller. One that is too slow continues with its own stream.
func (s *submitter) dispatch(events []*pb.FollowedEvent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, followed := range joinData(events) {
		sub := s.followed[followed.Number]
		ended := followed.Event.GetKind() == pb.JobEventKind_JOB_EVENT_KIND_ENDED
		switch {
		case sub == nil:
		case followed.Event == nil:
			s.detach(sub.number)
		case sub.onlyEnd && !ended:
		case len(sub.events) == cap(sub.events):
			s.drop(sub.number)
		default:
			if sub.events <- followed.Event; ended {
				s.detach(sub.number)
			}
		}
	}
}
