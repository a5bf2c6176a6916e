// Package gearmeshtest has tools for the tests of applications: [RunHandler] and [RunSteps] call a handler without a cluster,
// a [Recorder] shows which jobs the code under test submits, and [StartNode] starts a real node.
package gearmeshtest

import (
	"slices"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/internal/pb"
	"gearmesh.invalid/sdk/go/internal/standin"
)

// Recorder records submissions instead of sending them. It runs no jobs, and applies no unique keys or limits.
type Recorder struct {
	// Client is passed to the code under test. It can submit, signal and cancel jobs, and change groups, schedules and limits.
	// Calls that read a job or wait for it fail.
	Client *gearmesh.Client

	t       testing.TB
	cluster cluster
}

// NewRecorder returns a recorder whose client has this middleware. It reads no environment variables.
func NewRecorder(t testing.TB, middleware ...gearmesh.SubmitMiddleware) *Recorder {
	t.Helper()
	r := &Recorder{t: t}
	// The client never connects to this address.
	r.Client = connect(t, gearmesh.Config{Endpoints: []string{"recorder.invalid:1"}, Namespace: "default", Middleware: middleware})
	standin.Detach(r.Client, &r.cluster)
	return r
}

func connect(t testing.TB, config gearmesh.Config) *gearmesh.Client {
	t.Helper()
	client, err := gearmesh.Connect(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// Recorded is a recorded submission with its id and its decoded input.
type Recorded[In any] struct {
	gearmesh.Submission
	Input In
}

// Submitted returns the jobs of a function that the client of the recorder has submitted, oldest first.
func Submitted[In, Out any](r *Recorder, function *gearmesh.Definition[In, Out]) []Recorded[In] {
	r.t.Helper()
	r.cluster.mu.Lock()
	defer r.cluster.mu.Unlock()
	var jobs []Recorded[In]
	for _, s := range r.cluster.submissions {
		if s.Function != function.Name() {
			continue
		}
		job := Recorded[In]{Submission: s}
		if err := standin.Decode(s.Payload.Data, s.Payload.ContentType, &job.Input); err != nil {
			r.t.Fatalf("gearmeshtest: the input of a job of %s is not a valid %T: %v", s.Function, job.Input, err)
		}
		jobs = append(jobs, job)
	}
	return jobs
}

// Cancelled returns the ids of the jobs that the client has cancelled.
func (r *Recorder) Cancelled() []string {
	r.cluster.mu.Lock()
	defer r.cluster.mu.Unlock()
	return slices.Clone(r.cluster.cancelled)
}

// SentSignal is a recorded signal. It has either a JobID, or a Function and a UniqueKey. Value is JSON, or empty.
type SentSignal struct{ JobID, Function, UniqueKey, Name, Value string }

// Signals returns the signals and messages that the client has sent.
func (r *Recorder) Signals() []SentSignal {
	r.cluster.mu.Lock()
	defer r.cluster.mu.Unlock()
	return slices.Clone(r.cluster.signals)
}

// cluster answers the calls of a recorder, and those of the attempt of RunHandler.
type cluster struct {
	mu          sync.Mutex
	submissions []gearmesh.Submission
	cancelled   []string
	checkpoint  *pb.Checkpoint
	inputs      []*pb.Input
	journal     journal
	signals     []SentSignal
}

func (c *cluster) Submit(submission any, id string) {
	s := *submission.(*gearmesh.Submission)
	s.ID, s.Payload.Data = id, slices.Clone(s.Payload.Data)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.submissions = append(c.submissions, s)
}

func (c *cluster) Call(request, response proto.Message) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if message, ok := request.(*pb.SendMessageRequest); ok {
		request = message.Message
	}
	switch request := request.(type) {
	case *pb.CancelJobRequest:
		c.cancelled = append(c.cancelled, request.JobId)
	case *pb.CreateGroupRequest:
		proto.Merge(response, &pb.Group{Id: request.GroupId, Name: request.Name, State: pb.GroupState_GROUP_STATE_OPEN})
	case *pb.CloseGroupRequest:
		proto.Merge(response, &pb.Group{Id: request.GroupId, State: pb.GroupState_GROUP_STATE_CLOSED})
	case *pb.CancelGroupRequest:
		proto.Merge(response, &pb.Group{Id: request.GroupId, State: pb.GroupState_GROUP_STATE_CANCELLED})
	case *pb.WindDownGroupRequest:
		proto.Merge(response, &pb.Group{Id: request.GroupId, State: pb.GroupState_GROUP_STATE_CANCELLED})
	case *pb.ApplySchedulesRequest:
		for _, schedule := range request.Schedules {
			proto.Merge(response, &pb.ApplySchedulesResponse{Created: []string{schedule.Name}})
		}
	case *pb.SaveCheckpointRequest:
		c.checkpoint = proto.CloneOf(request.Checkpoint)
	case *pb.ListInputsRequest:
		inputs := c.inputs
		if request.Step != nil {
			inputs = c.journal.members[*request.Step]
		}
		proto.Merge(response, &pb.ListInputsResponse{Inputs: inputs})
	case *pb.RecordStepsRequest:
		for _, record := range request.Steps {
			proto.Merge(response, &pb.RecordStepsResponse{Results: []*pb.StepResult{c.journal.record(record)}})
		}
	case *pb.SignalJobRequest:
		c.signals = append(c.signals, SentSignal{request.JobId, request.Function, request.UniqueKey, request.Name, string(request.Value)})
	case *pb.SendOrStartRequest:
		c.signals = append(c.signals, SentSignal{"", request.Job.Function, request.Job.UniqueKey, request.Name, string(request.Value)})
	case *pb.SetSharedLimitRequest, *pb.DeleteSharedLimitRequest:
	default:
		return false
	}
	return true
}
