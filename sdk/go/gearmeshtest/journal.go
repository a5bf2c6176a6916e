package gearmeshtest

import (
	"math"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/internal/pb"
)

const never = time.Duration(math.MaxInt64)

// signal is a signal or a message. kind is that of the steps that it ends.
type signal struct {
	kind  pb.EntryKind
	name  string
	at    time.Duration
	value []byte
}

// planned is a step with its end, which may lie ahead.
type planned struct {
	*pb.JournalEntry
	due, end time.Duration
	cause    *signal
}

// journal takes the place of the cluster for the steps of one job. Its clock begins in 1970.
type journal struct {
	job    *pb.Assignment
	replay *pb.ReplayState
	steps  []*planned
	// names has the steps of all rounds.
	names                   []string
	bytes                   int
	now, cancelAt, deployAt time.Duration
	isCancelled             bool
	deployed                any
	// signals are sorted by their time.
	signals []*signal
	// children and durations are by function, members by step.
	children  map[string]func(*gearmesh.Worker)
	durations map[string]time.Duration
	members   map[string][]*pb.Input
}

func timestamp(at time.Duration) *timestamppb.Timestamp {
	return timestamppb.New(time.Unix(0, 0).Add(at))
}

func rejection(message string) *pb.StepResult {
	info, _ := proto.Marshal(&pb.ErrorInfo{Domain: "gearmesh", Reason: string(gearmesh.ErrInvalidField)})
	return &pb.StepResult{Error: &pb.Status{Message: message, Details: []*anypb.Any{{TypeUrl: "/google.rpc.ErrorInfo", Value: info}}}}
}

func (j *journal) find(name string) *planned {
	for _, step := range j.steps {
		if step.Name == name {
			return step
		}
	}
	return nil
}

// room has the default limits of the cluster, so that a test finds a journal that outgrows them.
func (j *journal) room() *pb.JournalRoom {
	steps := 1000 - len(j.steps)
	if j.isCancelled {
		steps += 100
	} else if j.bytes >= 32<<20 {
		return &pb.JournalRoom{Limit: "limits.journal-bytes-max"}
	}
	return &pb.JournalRoom{Steps: uint32(max(steps, 0)), Limit: "limits.journal-steps-max"}
}

func (j *journal) view() *pb.Journal {
	view := &pb.Journal{Replay: &pb.ReplayState{Round: j.replay.Round, Order: j.replay.Order, CleansUp: j.replay.CleansUp, Room: j.room()}}
	for _, step := range j.steps {
		view.Entries = append(view.Entries, j.read(step))
	}
	return view
}

func (j *journal) read(step *planned) *pb.JournalEntry {
	if step.State = pb.EntryState_ENTRY_STATE_WAITING; step.end <= j.now {
		step.State, step.EndedAt = pb.EntryState_ENTRY_STATE_ENDED, timestamp(step.end)
	}
	return step.JournalEntry
}

func (j *journal) record(r *pb.StepRecord) *pb.StepResult {
	j.replay.CleansUp = j.replay.CleansUp || r.GetCleansUp()
	if r.Restart != nil {
		return j.restart(r)
	}
	if r.Order != nil {
		j.replay.Order = append(j.replay.Order, r.Order)
	}
	for _, name := range r.Lost.GetSteps() {
		if lost := j.find(name); lost != nil && lost.Kind == pb.EntryKind_ENTRY_KIND_RECEIVE {
			lost.end, lost.cause, lost.Signal = min(lost.end, j.now), nil, ""
		}
	}
	result := &pb.StepResult{Position: new(uint32(len(j.steps))), Room: j.room(), Withdrawn: new(r.Lost != nil)}
	if r.Name == "" {
		return result
	}
	step := j.find(r.Name)
	if step == nil {
		if len(j.steps) >= 1000 && !j.isCancelled {
			return rejection("the job has reached limits.journal-steps-max")
		}
		if step = j.add(r); step == nil {
			return rejection("an earlier step still waits for these messages: use its timeout instead of a race")
		}
	}
	step.ErrorCode, step.ErrorMessage, j.job.Attempt = r.ErrorCode, r.ErrorMessage, 1
	result.Entry, result.Room = step.JournalEntry, j.room()
	return result
}

// add returns nil if another step waits for the same messages.
func (j *journal) add(r *pb.StepRecord) *planned {
	entry := &pb.JournalEntry{Kind: r.Kind, Name: r.Name, Value: r.Value, Signals: r.Signals, GroupId: r.Name, StartedAt: timestamp(j.now)}
	step := &planned{JournalEntry: entry, due: never, end: j.now}
	if len(r.Signals) == 0 {
		step.Signals = []string{r.Name}
	}
	if r.Kind != pb.EntryKind_ENTRY_KIND_RUN {
		step.end += r.Duration.AsDuration()
	}
	if r.Timeout != nil {
		step.due = j.now + r.Timeout.AsDuration()
		step.DueAt = timestamp(step.due)
	}
	isWanted := func(name string) bool { return slices.Contains(step.Signals, name) }
	taken := map[*signal]bool{}
	for _, other := range j.steps {
		if r.Kind == pb.EntryKind_ENTRY_KIND_RECEIVE && other.Kind == r.Kind {
			if taken[other.cause] = true; j.now < other.end && other.end < never && slices.ContainsFunc(other.Signals, isWanted) {
				return nil
			}
		}
	}
	for _, s := range j.signals {
		if s.kind == r.Kind && isWanted(s.name) && !taken[s] && (s.at < step.end || s.at <= j.now) {
			step.cause, step.Signal, step.Value, step.end = s, s.name, s.value, max(s.at, j.now)
			break
		}
	}
	if r.Kind == pb.EntryKind_ENTRY_KIND_CALL {
		step.State = pb.EntryState_ENTRY_STATE_OPEN
	} else {
		j.read(step)
	}
	j.steps, j.names, j.bytes = append(j.steps, step), append(j.names, r.Name), j.bytes+len(step.Value)
	return step
}

func (j *journal) restart(r *pb.StepRecord) *pb.StepResult {
	if j.isCancelled {
		return rejection("a clean-up cannot restart its job")
	}
	j.signals = slices.DeleteFunc(j.signals, func(s *signal) bool {
		return s.at <= j.now && slices.ContainsFunc(j.steps, func(step *planned) bool {
			return step.cause == s && !slices.Contains(r.Awaited.GetSteps(), step.Name)
		})
	})
	j.job.Payload, j.job.ContentType, j.job.Attempt = r.Restart.Payload, r.Restart.ContentType, 1
	j.steps, j.bytes, j.replay.Order = nil, 0, nil
	j.replay.Round++
	clear(j.members)
	return new(pb.StepResult)
}

func (j *journal) runChild(t testing.TB, recorder *Recorder, s gearmesh.Submission) {
	t.Helper()
	handle := j.children[s.Function]
	if handle == nil {
		t.Fatalf("gearmeshtest: step %q: pass the option Child for the function %s", s.GroupID, s.Function)
	}
	step, end := j.find(s.GroupID), j.now+j.durations[s.Function]
	// A restart has cancelled the child.
	if step == nil {
		return
	}
	if step.end = min(end, step.due, j.cancelAt); step.end < end {
		cancelled := &pb.Input{JobId: s.ID, State: pb.JobState_JOB_STATE_CANCELLED, Error: &pb.JobError{Code: "CANCELLED"}}
		j.members[s.GroupID] = append(j.members[s.GroupID], cancelled)
		return
	}
	m := &pb.Assignment{JobId: s.ID, Function: s.Function, Payload: s.Payload.Data, ContentType: s.Payload.ContentType}
	sent := run[struct{}](t, recorder, m, Attempt[struct{}]{}, handle).outcome
	member := &pb.Input{JobId: s.ID, Metadata: s.Metadata, State: pb.JobState_JOB_STATE_FAILED, Error: sent.Error}
	if outcomes[sent.Kind] == Succeeded {
		member.State, member.Result, member.ResultContentType = pb.JobState_JOB_STATE_SUCCEEDED, sent.Result, sent.ResultContentType
	}
	j.members[s.GroupID] = append(j.members[s.GroupID], member)
}

// wake advances the clock by the delay, or to the first end of one of these steps. It stops at the cancellation.
func (j *journal) wake(names []string, delay time.Duration) {
	ends := make([]time.Duration, max(len(names), 1))
	for i, name := range names {
		if step := j.find(name); step != nil {
			ends[i] = step.end
		}
	}
	if j.now = min(max(j.now+delay, slices.Min(ends)), j.cancelAt); j.now < j.cancelAt {
		return
	}
	for _, step := range j.steps {
		if step.end > j.now {
			step.end, step.cause = never, nil
		}
	}
	j.steps = append(j.steps, &planned{JournalEntry: &pb.JournalEntry{Kind: pb.EntryKind_ENTRY_KIND_CANCEL}})
	j.isCancelled, j.cancelAt, j.job.Attempt = true, never, 1
}
