package gearmeshtest

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/internal/pb"
)

// startsMax ends a test whose handler snoozes for ever.
const startsMax = 10_000

// StepsOption describes what happens around the handler of [RunSteps].
type StepsOption func(testing.TB, *Recorder)

// Signal sends a signal at a time after the start of the job.
func Signal(name string, after time.Duration, value any) StepsOption {
	return func(t testing.TB, r *Recorder) {
		t.Helper()
		_, err := r.Client.Signal(t.Context(), "", name, value)
		check(t, "Signal", err)
		c := &r.cluster
		c.journal.signals = append(c.journal.signals, signal{name, after, []byte(c.signals[len(c.signals)-1].Value)})
		slices.SortStableFunc(c.journal.signals, func(a, b signal) int { return cmp.Compare(a.at, b.at) })
	}
}

// Child supplies the result or the final error of each child job of a function.
func Child[In, Out any](function *gearmesh.Definition[In, Out], result func(In) (Out, error)) StepsOption {
	return func(_ testing.TB, r *Recorder) {
		r.cluster.journal.children[function.Name()] = func(worker *gearmesh.Worker) {
			function.Handle(worker, func(_ context.Context, job *gearmesh.Job[In]) (Out, error) { return result(job.Input) })
		}
	}
}

// RunSteps is like [RunHandler], for a durable handler. It runs attempts until the job ends, skips the time between them, and
// returns the report of the last one.
func RunSteps[In, Out any](
	t testing.TB,
	function *gearmesh.Definition[In, Out],
	handler func(context.Context, *gearmesh.Job[In]) (Out, error),
	first Attempt[In],
	options ...StepsOption,
) *Report[Out] {
	t.Helper()
	recorder, m := prepare(t, function, first)
	c, j := &recorder.cluster, &recorder.cluster.journal
	*j = journal{attempt: m.Attempt, children: map[string]func(*gearmesh.Worker){}, members: map[string][]*pb.Input{}}
	for _, option := range options {
		option(t, recorder)
	}
	for range startsMax {
		m.Attempt, m.Checkpoint, m.Journal = j.attempt, cmp.Or(c.checkpoint, m.Checkpoint), &pb.Journal{Entries: j.entries}
		if m.Deadline != nil {
			m.Deadline = timestamppb.New(time.Now().Add(c.submissions[0].RunTimeout))
		}
		report := run[Out](t, recorder, proto.CloneOf(m), first, func(w *gearmesh.Worker) { function.Handle(w, handler, gearmesh.HandleDurable()) })
		switch {
		case report.Outcome == Succeeded || report.Outcome == Failed && (report.Permanent || j.attempt >= m.MaxAttempts):
			report.Elapsed = j.now
			for _, entry := range j.entries {
				report.Steps = append(report.Steps, entry.Name)
			}
			return report
		case report.Outcome == Failed:
			j.attempt++
		case report.Outcome == Snoozed && report.outcome.Suspension == nil:
			m.Snoozes++
		}
		for _, child := range c.submissions[1:] {
			j.runChild(t, recorder, child)
		}
		c.submissions = c.submissions[:1]
		j.now += report.Delay
		j.wake(report.outcome.Suspension.GetSteps())
	}
	t.Fatalf("gearmeshtest: the job has not ended after %d starts", startsMax)
	return nil
}

type signal struct {
	name  string
	at    time.Duration
	value []byte
}

// journal takes the place of the cluster for the steps of one job. Its clock begins in 1970.
type journal struct {
	entries []*pb.JournalEntry
	bytes   int
	now     time.Duration
	attempt uint32
	// signals are sorted by their time.
	signals []signal
	// children has the handlers by function, and members their results by step.
	children map[string]func(*gearmesh.Worker)
	members  map[string][]*pb.Input
}

var epoch = time.Unix(0, 0)

func (j *journal) record(r *pb.StepRecord) *pb.StepResult {
	j.attempt = 1
	for _, entry := range j.entries {
		if entry.Name == r.Name {
			entry.ErrorCode, entry.ErrorMessage = r.ErrorCode, r.ErrorMessage
			return &pb.StepResult{Entry: entry}
		}
	}
	// These are the limits of the cluster, so that a test finds a journal that outgrows them.
	if j.bytes += 26 + len(r.Name+r.ErrorCode+r.ErrorMessage) + len(r.Value); len(j.entries) == 1000 || j.bytes > 256<<10 {
		info, _ := proto.Marshal(&pb.ErrorInfo{Domain: "gearmesh", Reason: string(gearmesh.ErrLimitReached)})
		details := []*anypb.Any{{TypeUrl: "/google.rpc.ErrorInfo", Value: info}}
		return &pb.StepResult{Error: &pb.Status{Message: "a job can have 1000 steps, with 256 KiB together", Details: details}}
	}
	entry := &pb.JournalEntry{
		Kind: r.Kind, Name: r.Name, Value: r.Value, Signals: r.Signals, ErrorCode: r.ErrorCode, ErrorMessage: r.ErrorMessage,
		State:     pb.EntryState_ENTRY_STATE_WAITING,
		StartedAt: timestamppb.New(epoch.Add(j.now)),
		DueAt:     timestamppb.New(epoch.Add(j.now + r.Duration.AsDuration())),
	}
	switch {
	case r.Kind == pb.EntryKind_ENTRY_KIND_RUN:
		entry.State = pb.EntryState_ENTRY_STATE_ENDED
	case r.Kind == pb.EntryKind_ENTRY_KIND_CALL:
		entry.State, entry.GroupId = pb.EntryState_ENTRY_STATE_OPEN, r.Name
	case r.Kind == pb.EntryKind_ENTRY_KIND_WAIT && len(r.Signals) == 0:
		entry.Signals = []string{r.Name}
	}
	j.entries = append(j.entries, entry)
	return &pb.StepResult{Entry: entry}
}

func (j *journal) runChild(t testing.TB, recorder *Recorder, s gearmesh.Submission) {
	t.Helper()
	handle := j.children[s.Function]
	if handle == nil {
		t.Fatalf("gearmeshtest: step %q: pass the option Child for the function %s", s.GroupID, s.Function)
	}
	m := &pb.Assignment{JobId: s.ID, Function: s.Function, Payload: s.Payload.Data, ContentType: s.Payload.ContentType}
	sent := run[struct{}](t, recorder, m, Attempt[struct{}]{}, handle).outcome
	member := &pb.Input{JobId: s.ID, Metadata: s.Metadata, State: pb.JobState_JOB_STATE_FAILED, Error: sent.Error}
	if outcomes[sent.Kind] == Succeeded {
		member.State, member.Result, member.ResultContentType = pb.JobState_JOB_STATE_SUCCEEDED, sent.Result, sent.ResultContentType
	}
	j.members[s.GroupID] = append(j.members[s.GroupID], member)
}

// endOf returns the signal that ends a step, or only the time of its end.
func (j *journal) endOf(entry *pb.JournalEntry) signal {
	started, due := entry.StartedAt.AsTime().Sub(epoch), entry.DueAt.AsTime().Sub(epoch)
	for _, s := range j.signals {
		if slices.Contains(entry.Signals, s.name) && (s.at < due || s.at <= started) {
			return s
		}
	}
	return signal{at: due}
}

// wake advances the clock to the first end of one of these steps, and ends all steps that are due.
func (j *journal) wake(names []string) {
	var ends []time.Duration
	for _, entry := range j.entries {
		if slices.Contains(names, entry.Name) {
			ends = append(ends, j.endOf(entry).at)
		}
	}
	if ends != nil {
		j.now = max(j.now, slices.Min(ends))
	}
	for _, entry := range j.entries {
		if end := j.endOf(entry); end.at <= j.now {
			if entry.State = pb.EntryState_ENTRY_STATE_ENDED; end.name != "" {
				entry.Signal, entry.Value = end.name, end.value
			}
		}
	}
}
