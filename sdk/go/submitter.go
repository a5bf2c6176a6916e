package gearmesh

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const (
	// inlineBytesMax is the size up to which a payload is sent in a message on any line, unless the cluster has a lower limit.
	inlineBytesMax = 256 << 10
	// inlineLimit is the name of the cluster's limit for payloads and results in a message.
	inlineLimit = "limits.payload-bytes-max"
	// messageBytesMax is below the size at which a node ends the stream, with the jobs of other callers.
	messageBytesMax = 4<<20 - 64<<10
	// framesInFlightMax is small, so that jobs gather in large frames while the node is busy.
	framesInFlightMax = 8
	frameJobsMax      = 1000
)

// answerTimeout detects a node that answers pings, but no frames.
var answerTimeout = 10 * time.Second

var errNeedsUpload = connectionLost("the stream has ended before the answer to a medium payload")

// pending is a job on its way to the cluster. Between submitter.send and its return, the mutex of the submitter guards it.
type pending struct {
	submission *Submission
	// spec is nil for a probe, which is sent as an empty frame. An empty id is set at the first transmission.
	spec *pb.JobSpec
	size int
	call *submitCall
	// waiting is true until the job has a result or an error.
	waiting  bool
	inFlight bool
	// inDoubt is true if a transmission without an answer may have created the job.
	inDoubt bool
	// medium is true if the job is settled with errNeedsUpload instead of being sent on another stream.
	medium bool
	result *pb.SubmitResult
	err    *Error
}

// submitCall is one call of submitter.send.
type submitCall struct {
	atomic  bool
	waiting int
	done    chan struct{}
}

func (job *pending) settle(result *pb.SubmitResult, err *Error) {
	if !job.waiting {
		return
	}
	job.waiting, job.result, job.err = false, result, err
	if job.call.waiting--; job.call.waiting == 0 {
		close(job.call.done)
	}
}

// sentFrame is a frame without an answer.
type sentFrame struct {
	id     uint64
	jobs   []*pending
	follow []uint64
	sentAt time.Time
}

// submitter sends the jobs of all goroutines over one SubmitStream. If the stream breaks, it sends the unanswered jobs to the next
// node, in the same order and with the same ids.
type submitter struct {
	pool        *pool
	ids         *ids
	inlineBytes atomic.Int64
	// answered is true once a node has answered a frame.
	answered atomic.Bool
	signal   chan struct{}

	mu       sync.Mutex
	queue    []*pending
	inFlight []*sentFrame
	running  bool
	// numbers counts frames and followed jobs.
	numbers   uint64
	followed  map[uint64]*subscription
	unfollow  []uint64
	lastError *Error
}

func (s *submitter) init(p *pool, ids *ids) {
	s.pool, s.ids, s.signal, s.followed = p, ids, make(chan struct{}, 1), map[uint64]*subscription{}
	s.inlineBytes.Store(inlineBytesMax)
}

// send returns when each job has a result or an error.
func (s *submitter) send(ctx context.Context, jobs []*pending, atomic bool) {
	call := &submitCall{atomic: atomic, done: make(chan struct{})}
	total := 0
	for _, job := range jobs {
		job.size = proto.Size(job.spec) + 64
		total += job.size
	}
	s.mu.Lock()
	for _, job := range jobs {
		if ctx.Err() != nil {
			job.err = endedError(ctx, nil)
		} else if job.size > messageBytesMax || atomic && total > messageBytesMax {
			job.err = newError(ErrPayloadTooLarge, "the submission does not fit into a message of 4 MiB")
		} else {
			job.call, job.waiting = call, true
			call.waiting++
			s.queue = append(s.queue, job)
		}
	}
	waiting := call.waiting
	if waiting > 0 && !s.running {
		s.running = true
		go s.run()
	}
	s.mu.Unlock()
	if waiting == 0 {
		return
	}
	wake(s.signal)
	timeout := time.NewTicker(s.pool.timeout)
	defer timeout.Stop()
	for {
		select {
		case <-call.done:
			return
		case <-ctx.Done():
		case <-timeout.C:
		}
		s.mu.Lock()
		if ctx.Err() != nil || call.waiting == waiting {
			err := timedOut(s.lastError)
			if ctx.Err() != nil {
				err = endedError(ctx, s.lastError)
			}
			for _, job := range jobs {
				job.inDoubt = job.inDoubt || job.inFlight
				job.settle(nil, err)
			}
		}
		waiting = call.waiting
		s.mu.Unlock()
	}
}

// run opens streams for as long as jobs wait.
func (s *submitter) run() {
	ctx, r := s.pool.open, &route{pool: s.pool, waits: s.waits}
	for {
		stream, err := r.open(ctx, "JobService/SubmitStream", nil)
		var retry, answered bool
		if err == nil {
			retry, answered, err = s.serve(stream, r)
		} else {
			retry = r.retry(ctx, err)
		}
		s.mu.Lock()
		// A node that refuses a new stream has read none of its frames.
		s.requeue(answered || err.OutcomeUnknown)
		s.lastError = err
		for _, job := range s.queue {
			if !retry {
				job.settle(nil, err.withOutcome(false))
			} else if job.medium {
				job.settle(nil, errNeedsUpload)
			}
		}
		s.queue = slices.DeleteFunc(s.queue, func(job *pending) bool { return !job.waiting })
		s.running = len(s.queue) > 0
		running := s.running
		s.mu.Unlock()
		if !running {
			return
		}
	}
}

// waits reports whether an answer or an event is expected.
func (s *submitter) waits() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.inFlight)+len(s.followed) > 0
}

// requeue handles the end of a stream. Callers that follow their jobs continue with WatchJob.
func (s *submitter) requeue(inDoubt bool) {
	var jobs []*pending
	for _, frame := range s.inFlight {
		for _, job := range frame.jobs {
			if job.waiting {
				job.inDoubt = job.inDoubt || inDoubt && job.inFlight
				job.inFlight = false
				jobs = append(jobs, job)
			}
		}
	}
	s.queue, s.inFlight, s.unfollow = append(jobs, s.queue...), nil, nil
	for number := range s.followed {
		s.detach(number)
	}
}

// serve reads a stream until it ends, or until an answer shows that another stream is needed.
func (s *submitter) serve(stream *stream, r *route) (retry, answered bool, err *Error) {
	var writer sync.WaitGroup
	writer.Go(func() { s.write(stream) })
	defer writer.Wait()
	defer stream.close()
	for {
		result := new(pb.SubmitFrameResult)
		if err := stream.next(result); err != nil {
			return r.retry(s.pool.open, err), answered, err
		}
		if len(result.Events) > 0 {
			s.dispatch(result.Events)
			continue
		}
		answered = true
		s.ids.observe(result.ServerTime)
		if result.PayloadBytesMax > 0 {
			s.inlineBytes.Store(min(int64(result.PayloadBytesMax), inlineBytesMax))
		}
		obstacle := obstacleIn(result)
		if obstacle != nil && !r.retry(s.pool.open, obstacle) {
			obstacle = nil
		}
		s.settle(result, obstacle != nil)
		if obstacle != nil {
			return true, true, obstacle
		}
		r.progressed()
	}
}

// needsNewStream reports whether another node or another credential may avoid the error.
func needsNewStream(err *Error) bool {
	return err.temporary() || err.Reason == ErrUnauthenticated || err.limit() == "disk-reserve-bytes"
}

func obstacleIn(result *pb.SubmitFrameResult) *Error {
	if result.Error != nil {
		if err := statusError(result.Error); needsNewStream(err) {
			return err
		}
	}
	for _, one := range result.Results {
		if one.Error != nil {
			if err := statusError(one.Error); needsNewStream(err) {
				return err
			}
		}
	}
	return nil
}

// settle passes the answer to the jobs of a frame. With resend, the frame keeps the jobs that need a new stream.
func (s *submitter) settle(result *pb.SubmitFrameResult, resend bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.inFlight, func(frame *sentFrame) bool { return frame.id == result.FrameId })
	if at < 0 {
		return
	}
	frame := s.inFlight[at]
	if !resend {
		s.inFlight, s.lastError = slices.Delete(s.inFlight, at, at+1), nil
		s.answered.Store(true)
	}
	for i, job := range frame.jobs {
		var answer *pb.SubmitResult
		if i < len(result.Results) {
			answer = result.Results[i]
		}
		var err *Error
		if status := cmp.Or(result.Error, answer.GetError()); status != nil {
			err = statusError(status)
		} else if answer == nil {
			err = newError(errOther, "the answer has fewer results than jobs").withOutcome(true)
		}
		if err == nil && frame.follow != nil && frame.follow[i] != 0 {
			s.attach(frame.follow[i], job)
		}
		if !job.waiting {
			continue
		}
		job.inFlight = false
		switch {
		case err != nil && resend && needsNewStream(err):
			job.inDoubt = job.inDoubt || err.OutcomeUnknown
		case job.spec == nil:
			// The answer to an empty frame has no result.
			job.settle(nil, nil)
		default:
			job.settle(answer, err)
		}
	}
	if len(s.queue) > 0 && !resend {
		wake(s.signal)
	}
}

func (s *submitter) write(stream *stream) {
	// A separate timer, because a frame may wait for room.
	check := time.NewTicker(answerTimeout / 10)
	defer check.Stop()
	go func() {
		for {
			select {
			case <-stream.ctx.Done():
				return
			case <-check.C:
			}
			s.mu.Lock()
			if len(s.inFlight) > 0 && time.Since(s.inFlight[0].sentAt) > answerTimeout {
				stream.abort(connectionLost("%s has not answered within %v", stream.conn.node.address, answerTimeout))
			}
			s.mu.Unlock()
		}
	}()
	for {
		for s.stage(stream) {
			if !stream.flush() {
				return
			}
		}
		select {
		case <-stream.ctx.Done():
			return
		case <-s.signal:
			// Callers that one answer has woken add their next jobs to the same frame.
			runtime.Gosched()
		}
	}
}

// stage encodes the next frame, if there is one. It holds the mutex meanwhile, because a caller that gives up may reuse its payload.
func (s *submitter) stage(stream *stream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.inFlight) >= framesInFlightMax {
		return false
	}
	jobs := s.take()
	if jobs == nil && s.unfollow == nil {
		return false
	}
	s.numbers++
	frame := &pb.SubmitFrame{FrameId: s.numbers, Namespace: s.pool.namespace, KeepOrder: true, Unfollow: s.unfollow}
	frame.Jobs, s.unfollow = make([]*pb.JobSpec, 0, len(jobs)), nil
	for i, job := range jobs {
		job.inFlight = true
		if job.spec == nil {
			continue
		}
		if job.spec.Id == "" {
			job.spec.Id = s.ids.next()
		}
		frame.Jobs, frame.AllOrNothing = append(frame.Jobs, job.spec), job.call.atomic
		if job.submission.follower != nil {
			if frame.Follow == nil {
				frame.Follow = make([]uint64, len(jobs))
			}
			s.numbers++
			frame.Follow[i] = s.numbers
		}
	}
	s.inFlight = append(s.inFlight, &sentFrame{frame.FrameId, jobs, frame.Follow, time.Now()})
	stream.stage(frame)
	return true
}

// take removes the jobs of one frame from the queue. An atomic call has a frame of its own.
func (s *submitter) take() []*pending {
	var jobs []*pending
	bytes, taken := 0, 0
	for _, job := range s.queue {
		if job.waiting {
			if len(jobs) > 0 {
				first := jobs[0].call
				full := bytes+job.size > frameBytes || len(jobs) == frameJobsMax
				if first.atomic && job.call != first || !first.atomic && (job.call.atomic || full) {
					break
				}
			}
			jobs, bytes = append(jobs, job), bytes+job.size
		}
		taken++
	}
	clear(s.queue[:taken])
	s.queue = s.queue[taken:]
	return jobs
}
