package gearmesh

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// inputDigestKey is the metadata with which a replay finds the child of an input.
const inputDigestKey = "input-hash"

// Call is a step of a durable handler: it submits a child job, and waits for its result without holding a worker. The error is a
// [*StepError] if the child does not succeed. A child cannot have an id, a unique key, a group or conditions.
func (d *Definition[In, Out]) Call(ctx context.Context, name string, input In, options ...Option) (Out, error) {
	results, err := d.Map(ctx, name, []In{input}, options...)
	if err != nil {
		return *new(Out), err
	}
	return results[0], nil
}

// Map is like [Definition.Call], with one child for each input. It waits for the end of all, and keeps the order of the inputs.
// Sort the keys of a map: an interrupted submission continues by position.
func (d *Definition[In, Out]) Map(ctx context.Context, name string, inputs []In, options ...Option) ([]Out, error) {
	results := make([]Out, len(inputs))
	err := takeStep(ctx, pb.EntryKind_ENTRY_KIND_CALL, name, func(s *step) error {
		s.record.Value = []byte(strconv.Itoa(len(inputs)))
		if s.entry != nil && string(s.entry.Value) != string(s.record.Value) {
			return changedStep("it began with %s inputs, and now has %d", s.entry.Value, len(inputs))
		}
		if s.entry == nil || s.entry.State == pb.EntryState_ENTRY_STATE_OPEN {
			jobs := make([]*Submission, len(inputs))
			for i, input := range inputs {
				jobs[i] = d.Submission(input, options...)
				jobs[i].SetMetadata(inputDigestKey, digestOf(jobs[i].Payload))
				jobs[i].Delay = max(jobs[i].Delay, 0)
			}
			if timeout, ok := ctx.Value(timeoutKey{}).(time.Duration); ok {
				s.record.Timeout = durationpb.New(timeout)
			}
			s.hasWorked.Store(true)
			if err := s.submitChildren(ctx, jobs); err != nil {
				return err
			}
		}
		children, err := s.succeededChildren(len(inputs))
		if len(children) > 0 {
			children, err = inOrderOf(inputs, children)
		}
		for i, child := range children {
			content, err := child.content(s.leased)
			if err != nil {
				return err
			}
			if err := missingResult(child.ID, content, &results[i]); err != nil {
				return &Failure{Code: string(ErrInvalidResult), Permanent: true, Err: err}
			}
			if err := decodeValid(content, &results[i]); err != nil {
				return invalidStep("result of job %s: %w", child.ID, err)
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

// Inherit gives a child the key and the priority of the job whose durable handler has this context.
func Inherit(ctx context.Context) Option {
	return func(s *Submission) {
		b, ok := ctx.Value(scopeKey{}).(*branch)
		if !ok {
			s.err = errors.New("option Inherit: expected the context of a durable handler")
			return
		}
		s.Key = cmp.Or(b.job.wire.Key, s.Key)
		s.Priority = PriorityLevel(pb.Priority_PRIORITY_NORMAL - cmp.Or(b.job.wire.Priority, pb.Priority_PRIORITY_NORMAL))
	}
}

func digestOf(input Payload) string {
	sum := sha256.Sum256(input.Data)
	return fmt.Sprintf("%x", sum[:8])
}

// inOrderOf returns the child of each input, also if the inputs have another order than at the submission.
func inOrderOf[In any](inputs []In, children []*Predecessor) ([]*Predecessor, error) {
	// A stored single child can lack its digest.
	if children[0].Metadata[inputDigestKey] == "" {
		return children, nil
	}
	unused := map[string][]*Predecessor{}
	for _, child := range children {
		digest := child.Metadata[inputDigestKey]
		unused[digest] = append(unused[digest], child)
	}
	sorted := make([]*Predecessor, len(inputs))
	for i, input := range inputs {
		// An earlier release may have submitted an input that is now rejected.
		payload, _ := encode(input, sameHandler)
		digest := digestOf(payload)
		if len(unused[digest]) == 0 {
			return nil, changedStep("the input with the index %d differs from that of its child: compute the inputs in a step", i)
		}
		sorted[i], unused[digest] = unused[digest][0], unused[digest][1:]
	}
	return sorted, nil
}

// childID follows StepRecord in worker.proto. Every SDK and every release must compute the same.
func (s *step) childID(index int) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", s.entry.GroupId, index))
	ms := uint64(s.entry.StartedAt.AsTime().UnixMilli())
	return ulid(ms<<16|uint64(binary.BigEndian.Uint16(sum[6:])), binary.BigEndian.Uint64(sum[8:]))
}

// submitChildren records the step only if all jobs are valid. Middleware gets the values of ctx.
func (s *step) submitChildren(ctx context.Context, jobs []*Submission) error {
	for i, job := range jobs {
		if _, err := job.spec(); err != nil {
			return invalidStep("index %d: %s", i, err.Message)
		}
		if job.ID+job.Unique.Key+job.GroupID != "" || len(job.After) > 0 {
			return invalidStep("a child cannot have an id, a unique key, a group or conditions")
		}
	}
	if err := s.store(); err != nil || s.entry.State != pb.EntryState_ENTRY_STATE_OPEN {
		return err
	}
	for i, job := range jobs {
		job.ID, job.GroupID, job.Traceparent = s.childID(i), s.entry.GroupId, cmp.Or(job.Traceparent, s.job.wire.Traceparent)
		job.SetMetadata("index", strconv.Itoa(i))
	}
	ctx, cancel := s.job.whileLeased(context.WithoutCancel(ctx))
	defer cancel()
	ctx, stop := s.job.untilCutOff(ctx)
	defer stop()
	for {
		if err := s.fill(ctx, jobs); !isStall(ctx, err) || !sleep(ctx, tick) {
			return err
		}
	}
}

// fill submits the children, and closes their group. It is safe to repeat.
func (s *step) fill(ctx context.Context, jobs []*Submission) error {
	client := s.job.worker.client
	results, err := client.submit(ctx, jobs, false)
	for _, result := range results {
		// The child of an earlier attempt stays, even if a deploy has changed its input.
		if result.Err != nil && !errors.Is(result.Err, ErrIDReused) {
			return stepRejection(result.Err)
		}
	}
	if err == nil || errors.Is(err, ErrIDReused) {
		_, err = client.CloseGroup(ctx, s.entry.GroupId)
	}
	return stepRejection(err)
}

// succeededChildren returns all children in their order, or an error.
func (s *step) succeededChildren(count int) ([]*Predecessor, error) {
	if s.entry.State != pb.EntryState_ENTRY_STATE_ENDED {
		return nil, errWaiting
	}
	byID := map[string]*Predecessor{}
	for member, err := range s.children() {
		if err != nil {
			return nil, stepRejection(err)
		}
		// A child runs again, or the node lags behind.
		if member.State == Scheduled || member.State == Queued || member.State == Running {
			return nil, errWaiting
		}
		byID[member.ID] = member
	}
	children := make([]*Predecessor, count)
	for i := range children {
		child := cmp.Or(byID[s.childID(i)], new(Predecessor))
		if children[i] = child; child.State != Succeeded {
			cause := cmp.Or(child.Err, &JobError{Code: "NOT_FOUND", Message: "it was deleted, or its group ended before its submission"})
			if cause.Code == "CANCELLED" && s.entry.DueAt != nil && endMs(s.entry) >= s.entry.DueAt.AsTime().UnixMilli() {
				cause = &JobError{Code: "TIMEOUT", Message: "the timeout of the step has passed"}
			}
			message := fmt.Sprintf("job %s (index %d) has no result: %s", s.childID(i), i, cause.Message)
			return nil, s.failed(&pb.JobError{Code: cause.Code, Message: message})
		}
	}
	return children, nil
}
