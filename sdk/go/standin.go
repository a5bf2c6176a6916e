package gearmesh

import (
	"cmp"
	"context"
	"math"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
	"gearmesh.invalid/sdk/go/internal/standin"
)

func init() {
	standin.Detach = func(client any, cluster standin.Cluster) { client.(*Client).recorder = cluster }
	standin.Call = func(ctx context.Context, client any, method string, request, response proto.Message) error {
		return plain(client.(*Client).call(ctx, method, request, response))
	}
	standin.Namespace = func(client any) string { return client.(*Client).pool.namespace }
	standin.Attempt = func(ctx context.Context, worker any, assignment *pb.Assignment) []*pb.WorkFrame {
		return worker.(*Worker).attemptAlone(ctx, assignment, nil)
	}
	standin.Batch = func(jobs int) func(context.Context, any, *pb.Assignment) []*pb.WorkFrame {
		call := &batchCall{jobs: jobs}
		return func(ctx context.Context, worker any, assignment *pb.Assignment) []*pb.WorkFrame {
			own := worker.(*Worker).batchWorkers[assignment.Function]
			own.batcher = nil
			return own.attemptAlone(ctx, assignment, call)
		}
	}
	standin.Encode = func(value any) ([]byte, string, error) {
		content, err := encode(value, sameHandler)
		return content.Data, content.ContentType, err
	}
	standin.Decode = func(data []byte, contentType string, target any) error {
		return decode(Payload{data, contentType}, target)
	}
	standin.MissingResult = func(jobID string, data []byte, contentType string, target any) error {
		return missingResult(jobID, Payload{data, contentType}, target)
	}
}

func (c *Client) record(jobs []*pending) {
	for _, job := range withoutErrors(jobs) {
		job.result = &pb.SubmitResult{JobId: cmp.Or(job.spec.Id, c.ids.next()), Disposition: pb.Disposition_DISPOSITION_CREATED}
		c.recorder.Submit(job.submission, job.result.JobId)
	}
}

func (c *Client) answer(method string, request, response proto.Message) *Error {
	if !c.recorder.Call(request, response) {
		return newError(ErrWrongState, "%s needs a cluster: use gearmeshtest.StartNode", method)
	}
	return nil
}

// attemptAlone runs one attempt without a stream. Its context ends with ctx. call is nil outside a batch.
func (w *Worker) attemptAlone(ctx context.Context, assignment *pb.Assignment, call *batchCall) (frames []*pb.WorkFrame) {
	w.phase, w.values = phaseRunning, ctx
	// Nothing empties the send queue before the end, and nothing can be uploaded.
	w.sendQueue.dataBytesMax, w.session.inlineBytes = math.MaxInt, math.MaxUint64
	assignment.JobId = cmp.Or(assignment.JobId, w.client.ids.next())
	// The test chooses the number of the attempt.
	w.mu.Lock()
	defer w.mu.Unlock()
	a, _ := w.accept(assignment)
	a.batchCall = call
	w.mu.Unlock()
	w.launch(1)
	for w.mu.Lock(); len(w.running) > 0; w.mu.Lock() {
		w.mu.Unlock()
		<-w.changed
	}
	for w.hasNews() {
		frames = append(frames, w.nextFrame())
	}
	return frames
}
