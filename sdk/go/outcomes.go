package gearmesh

import (
	"cmp"
	"context"
	"strconv"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// outcome is the end of an attempt that the cluster has not answered. Each new stream sends it again, which is safe because the
// cluster recognises it by job and lease token.
type outcome struct {
	job *Assignment
	// message never changes, because the writer may be encoding it.
	message *pb.JobOutcome
	// rejections counts the earlier messages of this attempt.
	rejections int
	// uploading is true while the result is uploaded again.
	uploading bool
}

// release returns the outcome for a job that this worker does not finish. It needs the mutex.
func (a *Assignment) release() *pb.JobOutcome {
	reason := "the worker stops"
	if a.ctx != nil && context.Cause(a.ctx) == error(ErrLeaseLost) {
		reason = "the worker was disconnected"
	}
	if !a.started {
		// With this reason, the cluster also queues a job again that must never start twice.
		reason = "NOT_STARTED"
	}
	return &pb.JobOutcome{Kind: pb.OutcomeKind_OUTCOME_KIND_RELEASE, Reason: reason}
}

// report sends an outcome, and keeps it until its answer. It needs the mutex.
func (w *Worker) report(a *Assignment, message *pb.JobOutcome) {
	message.LeaseToken, message.JobId, message.DataCount = a.wire.LeaseToken, a.wire.JobId, a.chunks
	message.Cost = a.cost
	w.unanswered[message.LeaseToken] = &outcome{job: a, message: message}
	w.flushLog(a.log)
	w.sendQueue.outcomes = append(w.sendQueue.outcomes, message)
	wake(w.sendable)
}

// answered handles the answers to outcomes. It returns an error if some of them must be sent again on another stream.
func (w *Worker) answered(results []*pb.OutcomeResult) (obstacle *Error) {
	if len(results) == 0 {
		return nil
	}
	rejected := map[*Assignment]*Error{}
	w.mu.Lock()
	for _, result := range results {
		o := w.unanswered[result.LeaseToken]
		if o == nil || o.uploading {
			continue
		}
		if result.Error == nil {
			delete(w.unanswered, result.LeaseToken)
		} else if err := statusError(result.Error); err.temporary() || err.Reason == ErrUnauthenticated {
			obstacle = err
		} else {
			// A failure after its timeout or cancellation is expected to come too late, and has been logged.
			if err.Reason != ErrLeaseLost || o.message.Kind == pb.OutcomeKind_OUTCOME_KIND_COMPLETE {
				rejected[o.job] = err
			}
			w.replace(o, err)
		}
	}
	w.mu.Unlock()
	wake(w.changed)
	for a, err := range rejected {
		w.log.Warn("gearmesh: the cluster has rejected the outcome of an attempt", a.logAttributes("error", err)...)
	}
	return obstacle
}

// replace handles a rejected outcome. Unless its lease is lost, the attempt still needs an end. It needs the mutex.
func (w *Worker) replace(o *outcome, err *Error) {
	if o.rejections++; err.Reason == ErrLeaseLost || o.rejections > 3 {
		delete(w.unanswered, o.message.LeaseToken)
		return
	}
	next := failureInstead(o.message, string(err.Reason), err.Message)
	switch {
	case len(o.message.Result) > 0 && err.limit() == inlineLimit:
		if limit, invalid := strconv.ParseUint(err.Metadata["value"], 10, 64); invalid == nil {
			w.session.inlineBytes = limit
		}
		fallthrough
	case o.message.ResultBlob != nil && err.Reason == ErrNotFound && o.rejections < 3:
		o.uploading = true
		go w.uploadAgain(o, proto.CloneOf(o.message))
		return
	case o.message.ResultBlob != nil && err.Reason == ErrPayloadTooLarge:
		next = tooLarge(o.message, err)
	case o.message.ResultBlob != nil:
		next.Retryable = err.Reason == ErrNotFound || err.Reason == ErrLimitReached
	}
	w.resend(o, next)
}

// uploadAgain replaces a result that the cluster no longer has, or that exceeds a lowered limit for frames.
func (w *Worker) uploadAgain(o *outcome, next *pb.JobOutcome) {
	var err *Error
	next.Result = nil
	if next.ResultBlob, err = w.client.transfers.upload(w.client.pool.open, o.job.result.Data); err != nil && err.Reason == ErrPayloadTooLarge {
		next = tooLarge(next, err)
	} else if err != nil {
		next = failureInstead(next, string(err.Reason), err.Message)
		next.Retryable = true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if o.uploading = false; w.unanswered[next.LeaseToken] == o {
		w.resend(o, next)
	}
}

// resend needs the mutex.
func (w *Worker) resend(o *outcome, message *pb.JobOutcome) {
	o.message = message
	w.sendQueue.outcomes = append(w.sendQueue.outcomes, message)
	wake(w.sendable)
}

// tooLarge returns a completion without the result that the cluster has rejected for its size.
func tooLarge(rejected *pb.JobOutcome, err *Error) *pb.JobOutcome {
	next, content := proto.CloneOf(rejected), invalidResult("it is too large: "+err.Message)
	next.Result, next.ResultContentType, next.ResultBlob = content.Data, content.ContentType, nil
	return next
}

func failureInstead(rejected *pb.JobOutcome, code, message string) *pb.JobOutcome {
	return &pb.JobOutcome{
		LeaseToken: rejected.LeaseToken,
		JobId:      rejected.JobId,
		DataCount:  rejected.DataCount,
		Cost:       rejected.Cost,
		Kind:       pb.OutcomeKind_OUTCOME_KIND_FAIL,
		Error:      &pb.JobError{Code: cmp.Or(code, codeError), Message: fitText(message, messageTextMax)},
	}
}
