package gearmesh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const checkpointBytesMax = 64 << 10

// Assignment is an attempt of a job, whatever the type of its input. After the attempt has ended or has lost its lease, progress
// and logs are ignored, and the other methods return [ErrLeaseLost]. With any context, they also return that error instead of
// waiting, while the worker has been disconnected for longer than the cluster keeps a session.
type Assignment struct {
	ID        string
	Namespace string
	Function  string
	// Payload is the input before it is decoded.
	Payload Payload
	// Attempt counts from 1. It keeps its value, although the cluster counts from 1 again after each new durable step:
	// see [Assignment.IsLastAttempt].
	Attempt     int
	MaxAttempts int
	Snoozes     int
	// LeaseToken increases with each lease in the cluster. Other systems can use it to reject the writes of an earlier attempt.
	LeaseToken  uint64
	Key         string
	UniqueKey   string
	GroupID     string
	Priority    PriorityLevel
	Metadata    map[string]string
	Traceparent string
	CreatedAt   time.Time
	// ScheduleID and NominalAt are set for the job of a schedule. NominalAt is its time in the schedule, without jitter or delay.
	ScheduleID string
	NominalAt  time.Time

	worker   *Worker
	wire     *pb.Assignment
	handler  HandlerFunc
	ctx      context.Context
	cancel   context.CancelCauseFunc
	watched  watchedContext
	deadline time.Time
	result   Payload
	// checkpoints numbers the checkpoints, so that a delayed call cannot replace a later value.
	checkpoints atomic.Uint64
	// hasStepped is true once the attempt has recorded a durable step, which makes it the first attempt.
	hasStepped atomic.Bool
	// refusedStep is the error of a step in a plain handler. It fails the job even if the handler ignores it.
	refusedStep atomic.Pointer[error]
	// handlerEnd is what the handler has returned to its middleware. It is nil until the handler has started or was skipped.
	handlerEnd atomic.Pointer[error]
	// recording counts the steps on their way to the cluster. They precede the outcome, even if the handler no longer waits for them.
	recording sync.WaitGroup
	// batchCall is set at the start of the job's batch, and shared after an error of that whole batch.
	batchCall *batchCall
	shared    atomic.Pointer[sharedFailure]

	// The mutex of the worker guards the following fields.

	// live is true until the attempt has an outcome or has lost its lease.
	live    bool
	started bool
	// batch is nil for an ordinary function.
	batch *gathering
	// stuckTimer is set from the loss of the lease until the handler returns. It sets isStuck.
	stuckTimer *time.Timer
	isStuck    bool
	// lease ends when live becomes false. Few jobs need it, so it is nil until then.
	lease    context.Context
	endLease context.CancelFunc
	chunks   uint64
	log      *jobLog
	cost     *uint32
}

func newAssignment(w *Worker, m *pb.Assignment) *Assignment {
	return &Assignment{
		ID:          m.JobId,
		Namespace:   m.Namespace,
		Function:    m.Function,
		Payload:     Payload{m.Payload, m.ContentType},
		Attempt:     int(m.Attempt),
		MaxAttempts: int(m.MaxAttempts),
		Snoozes:     int(m.Snoozes),
		LeaseToken:  m.LeaseToken,
		Key:         m.Key,
		UniqueKey:   m.UniqueKey,
		GroupID:     m.GroupId,
		Priority:    priorityOf(m.Priority),
		Metadata:    m.Metadata,
		Traceparent: m.Traceparent,
		CreatedAt:   timeOf(m.CreatedAt),
		ScheduleID:  m.ScheduleId,
		NominalAt:   timeOf(m.NominalAt),
		worker:      w,
		wire:        m,
	}
}

func (a *Assignment) logAttributes(more ...any) []any {
	return append([]any{"function", a.wire.Function, "job", a.wire.JobId, "attempt", a.wire.Attempt}, more...)
}

// IsLastAttempt reports whether an error would now be final. In a durable handler, each new step gets all attempts of the job.
func (a *Assignment) IsLastAttempt() bool {
	return a.wire.MaxAttempts <= 1 || a.wire.Attempt >= a.wire.MaxAttempts && !a.hasStepped.Load()
}

func leaseEnded() *Error { return newError(ErrLeaseLost, "the lease of this attempt has ended") }

// whileLeased returns a context that also ends with the lease.
func (a *Assignment) whileLeased(parent context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	a.worker.mu.Lock()
	defer a.worker.mu.Unlock()
	if !a.live {
		cancel(ErrLeaseLost)
		return ctx, func() {}
	}
	if a.lease == nil {
		a.lease, a.endLease = context.WithCancel(context.Background())
	}
	stop := context.AfterFunc(a.lease, func() { cancel(ErrLeaseLost) })
	return ctx, func() { stop(); cancel(nil) }
}

// untilCutOff returns a context that also ends with the grace period of a disconnected worker. The job may run elsewhere then, and
// a handler that still waited would keep its locks for good.
func (a *Assignment) untilCutOff(parent context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	a.worker.mu.Lock()
	trusted := a.worker.session.trusted
	a.worker.mu.Unlock()
	if trusted.Err() != nil {
		cancel(ErrLeaseLost)
	}
	stop := context.AfterFunc(trusted, func() { cancel(ErrLeaseLost) })
	return ctx, func() { stop(); cancel(nil) }
}

// call repeats a call after each timeout, until the context ends. A stall of the cluster thus does not fail the attempt.
func (a *Assignment) call(leased context.Context, method string, request, response proto.Message) *Error {
	leased, cancel := a.untilCutOff(leased)
	defer cancel()
	for inDoubt := false; ; {
		err := a.worker.client.call(leased, method, request, response)
		if err == nil {
			return nil
		}
		if inDoubt = inDoubt || err.OutcomeUnknown; !isStall(leased, err) {
			return err.withOutcome(inDoubt)
		}
	}
}

// isStall reports whether a call has failed only because of [Config.Timeout].
func isStall(ctx context.Context, err error) bool {
	return ctx.Err() == nil && errors.Is(err, ErrTimedOut)
}

// Progress reports how much of the job is done. A total of 0 means unknown. It never waits, and may be called often.
func (a *Assignment) Progress(done, total int64, message string) {
	clamp := func(n int64) uint64 { return uint64(min(max(n, 0), 1<<53-1)) }
	progress := &pb.Progress{Numerator: clamp(done), Denominator: clamp(total), Message: fitText(message, messageTextMax)}
	w := a.worker
	w.mu.Lock()
	defer w.mu.Unlock()
	if a.live {
		w.sendQueue.progress[a.wire.LeaseToken] = progress
		wake(w.sendable)
	}
}

// SendData sends a chunk to the clients that watch the job. The cluster does not store it. SendData waits while the connection is
// behind.
func (a *Assignment) SendData(ctx context.Context, chunk []byte) error {
	w := a.worker
	w.mu.Lock()
	defer w.mu.Unlock()
	if uint64(len(chunk)) > w.session.inlineBytes {
		return newError(ErrPayloadTooLarge, "the data chunk has %d bytes; the limit is %d", len(chunk), w.session.inlineBytes)
	}
	for o := &w.sendQueue; a.live && o.dataBytes > o.dataBytesMax; {
		if o.room == nil {
			o.room = make(chan struct{})
		}
		room := o.room
		w.mu.Unlock()
		leased, cancel := a.whileLeased(ctx)
		waiting, stop := a.untilCutOff(leased)
		var err *Error
		select {
		case <-room:
		case <-waiting.Done():
			err = endedError(waiting, nil)
		}
		stop()
		cancel()
		if w.mu.Lock(); err != nil && a.live {
			// The error may make the handler give up.
			a.watched.observed.Store(true)
			return err
		}
	}
	if !a.live {
		return leaseEnded()
	}
	data := &pb.LeaseData{LeaseToken: a.wire.LeaseToken, First: a.chunks, Chunks: [][]byte{bytes.Clone(chunk)}}
	a.chunks++
	w.sendQueue.data = append(w.sendQueue.data, data)
	w.sendQueue.dataBytes += dataSize(data)
	wake(w.sendable)
	return nil
}

// SaveCheckpoint stores a value of up to 64 KiB for the later attempts of the job. It returns when the value is on disk on a
// majority of the nodes.
func (a *Assignment) SaveCheckpoint(ctx context.Context, value any) error {
	content, err := encode(value, sameHandler)
	if err != nil {
		return &Failure{Code: "INVALID_CHECKPOINT", Permanent: true, Err: fmt.Errorf("gearmesh: the checkpoint cannot be encoded: %w", err)}
	}
	if len(content.Data) > checkpointBytesMax {
		return newError(ErrPayloadTooLarge, "the checkpoint has %d bytes; the limit is %d", len(content.Data), checkpointBytesMax)
	}
	ctx, cancel := a.whileLeased(ctx)
	defer cancel()
	request := &pb.SaveCheckpointRequest{
		LeaseToken: a.wire.LeaseToken,
		Checkpoint: &pb.Checkpoint{Value: content.Data, ContentType: content.ContentType},
		Number:     a.checkpoints.Add(1),
	}
	return a.leaseError(a.call(ctx, "WorkerService/SaveCheckpoint", request, new(pb.SaveCheckpointResponse)))
}

// LoadCheckpoint decodes the latest checkpoint of an earlier attempt into the value to which target points. Without a checkpoint,
// it leaves the value unchanged and returns false.
func (a *Assignment) LoadCheckpoint(target any) (found bool, err error) {
	checkpoint := a.wire.Checkpoint
	if checkpoint == nil {
		return false, nil
	}
	if err := decode(Payload{checkpoint.Value, checkpoint.ContentType}, target); err != nil {
		return true, fmt.Errorf("gearmesh: the checkpoint cannot be decoded: %w", err)
	}
	return true, nil
}

// Predecessor is a job for which another job has waited.
type Predecessor struct {
	ID       string
	Function string
	// State may be another one than Succeeded after [OnEnd] and [OnFailure].
	State    State
	GroupID  string
	Metadata map[string]string
	Err      *JobError

	of   *Assignment
	wire *pb.Input
}

// Predecessors yields the jobs for which this job has waited, in the order of its conditions. For a group, which needs
// [GroupConfig.Keep], it yields the members in the order of their acceptance. After an error, the iteration ends.
func (a *Assignment) Predecessors(ctx context.Context) iter.Seq2[*Predecessor, error] {
	return a.inputs(ctx, nil)
}

// inputs yields the predecessors, or the children of a step.
func (a *Assignment) inputs(ctx context.Context, step *string) iter.Seq2[*Predecessor, error] {
	return func(yield func(*Predecessor, error) bool) {
		ctx, cancel := a.whileLeased(ctx)
		defer cancel()
		request := &pb.ListInputsRequest{LeaseToken: a.wire.LeaseToken, Step: step}
		for {
			page := new(pb.ListInputsResponse)
			if err := a.call(ctx, "WorkerService/ListInputs", request, page); err != nil {
				yield(nil, a.leaseError(err.withOutcome(false)))
				return
			}
			for _, m := range page.Inputs {
				if !yield(a.predecessor(m), nil) {
					return
				}
			}
			if request.PageToken = page.NextPageToken; request.PageToken == "" {
				return
			}
		}
	}
}

func (a *Assignment) predecessor(m *pb.Input) *Predecessor {
	return &Predecessor{m.JobId, m.Function, stateOf(m.State), m.GroupId, m.Metadata, jobError(m.JobId, m.State, m.Error), a, m}
}

// Result decodes the result into the value to which target points. The error is [ErrWrongState] unless the job has succeeded.
func (p *Predecessor) Result(ctx context.Context, target any) error {
	if p.wire.State != pb.JobState_JOB_STATE_SUCCEEDED {
		return newError(ErrWrongState, "job %s of %s has no result: its state is %s", p.ID, p.Function, p.State)
	}
	content, err := p.content(ctx)
	if err != nil {
		return err
	}
	if err := missingResult(p.ID, content, target); err != nil {
		return err
	}
	if err := decode(content, target); err != nil {
		return resultError(p.ID, "its result cannot be decoded: %w", err)
	}
	return nil
}

func (p *Predecessor) content(ctx context.Context) (Payload, error) {
	content := Payload{p.wire.Result, p.wire.ResultContentType}
	if p.wire.ResultBlob != nil {
		request := &pb.DownloadPayloadRequest{JobId: p.wire.JobId, Part: pb.PayloadPart_PAYLOAD_PART_INPUT, LeaseToken: p.of.wire.LeaseToken}
		ctx, cancel := p.of.untilCutOff(ctx)
		defer cancel()
		var err *Error
		if content.Data, err = p.of.worker.client.transfers.download(ctx, request, p.wire.ResultBlob); err != nil {
			return content, p.of.leaseError(err)
		}
	}
	return content, nil
}
