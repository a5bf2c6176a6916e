package gearmesh

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// State is the state of a job.
type State string

// The last four states are terminal.
const (
	Scheduled State = "scheduled"
	Queued    State = "queued"
	Running   State = "running"
	Succeeded State = "succeeded"
	Failed    State = "failed"
	Cancelled State = "cancelled"
	Expired   State = "expired"
)

var states = map[pb.JobState]State{
	pb.JobState_JOB_STATE_SCHEDULED: Scheduled,
	pb.JobState_JOB_STATE_QUEUED:    Queued,
	pb.JobState_JOB_STATE_RUNNING:   Running,
	pb.JobState_JOB_STATE_SUCCEEDED: Succeeded,
	pb.JobState_JOB_STATE_FAILED:    Failed,
	pb.JobState_JOB_STATE_CANCELLED: Cancelled,
	pb.JobState_JOB_STATE_EXPIRED:   Expired,
}

func stateOf(state pb.JobState) State { return states[state] }

func priorityOf(priority pb.Priority) PriorityLevel {
	switch priority {
	case pb.Priority_PRIORITY_HIGH:
		return High
	case pb.Priority_PRIORITY_LOW:
		return Low
	}
	return Normal
}

// Progress is the progress of a running job, in a unit that its handler chooses.
type Progress struct {
	// Total is 0 if it is unknown.
	Done, Total int64
	Message     string
}

func progressOf(p *pb.Progress) Progress {
	return Progress{int64(p.GetNumerator()), int64(p.GetDenominator()), p.GetMessage()}
}

// JobInfo is the state of a job at one moment.
type JobInfo struct {
	ID       string
	Function string
	State    State
	Key      string
	Priority PriorityLevel
	GroupID  string
	Metadata map[string]string
	// Attempt is the number of the current or latest attempt, or 0 before the first.
	Attempt     int
	MaxAttempts int
	AtMostOnce  bool
	Snoozes     int
	Progress    Progress
	// Log is the end of the log of the current or latest attempt.
	Log string
	// Err is the error of the job, or of its latest failed attempt.
	Err *JobError
	// DueAt is set while the job is scheduled for a time. The other times are zero until their event.
	CreatedAt, DueAt, StartedAt, FinishedAt time.Time
	// Steps has the durable steps and the signals, in the order in which they were recorded.
	Steps []StepInfo
}

// StepInfo is a recorded step of a durable handler, or a signal to its job.
type StepInfo struct {
	// Kind is "run", "sleep", "wait", "call", "receive", "signal", an unread "message", or "cancel".
	Kind, Name string
	Waiting    bool
	// Value is the result of a run, the number of children of a call, or the value of a signal. [Client.Jobs] omits it.
	Value json.RawMessage
	// Signal is the name of the signal that has ended a wait, and GroupID the group of the children of a call.
	Signal, GroupID string
	Err             *StepError
	// DueAt is the end of a sleep, or the timeout of a wait.
	StartedAt, DueAt time.Time
}

func kindOf(entry *pb.JournalEntry) string {
	return strings.ToLower(strings.TrimPrefix(entry.Kind.String(), "ENTRY_KIND_"))
}

func stepInfos(journal *pb.Journal) (steps []StepInfo) {
	for _, e := range journal.GetEntries() {
		info := StepInfo{
			Kind: kindOf(e), Name: e.Name, Waiting: e.State != pb.EntryState_ENTRY_STATE_ENDED, Value: e.Value,
			Signal: e.Signal, GroupID: e.GroupId, StartedAt: timeOf(e.StartedAt), DueAt: timeOf(e.DueAt),
		}
		if e.ErrorCode != "" {
			info.Err = &StepError{Step: e.Name, Code: e.ErrorCode, Message: e.ErrorMessage}
		}
		steps = append(steps, info)
	}
	return steps
}

// Job reads a job without waiting for its end.
func (c *Client) Job(ctx context.Context, id string) (*JobInfo, error) {
	for tries := 1; ; tries++ {
		job, err := c.fullJob(ctx, id)
		if err != nil {
			return nil, err
		}
		if err = c.loadValues(ctx, id, job.Journal.GetEntries()); err == nil {
			return jobInfo(job), nil
		}
		// A restart of the job may have removed the values meanwhile.
		if !errors.Is(err, ErrNotFound) || tries == 3 {
			return nil, err
		}
	}
}

func (c *Client) fullJob(ctx context.Context, id string) (*pb.Job, error) {
	job := new(pb.Job)
	request := &pb.GetJobRequest{Namespace: c.pool.namespace, JobId: id, View: pb.JobView_JOB_VIEW_FULL}
	return job, c.read(ctx, "JobService/GetJob", request, job)
}

// Input reads the input of a job of the function. It does not call Validate, so it also returns an input that has failed its job.
func (d *Definition[In, Out]) Input(ctx context.Context, client *Client, id string) (input In, err error) {
	job, err := client.fullJob(ctx, id)
	if err != nil {
		return input, err
	}
	if job.Function != d.name {
		return input, newError(ErrInvalidField, "id: expected a job of %s, not of %s", d.name, job.Function)
	}
	if job.PayloadBlob != nil {
		request := &pb.DownloadPayloadRequest{JobId: id, Part: pb.PayloadPart_PAYLOAD_PART_PAYLOAD}
		var err *Error
		if job.Payload, err = client.pool.download(ctx, request, job.PayloadBlob); err != nil {
			return input, err
		}
	}
	if err := decode(Payload{job.Payload, job.ContentType}, &input); err != nil {
		return input, fmt.Errorf("gearmesh: the input of job %s is not a %T: %w", id, input, err)
	}
	return input, nil
}

func jobInfo(job *pb.Job) *JobInfo {
	return &JobInfo{
		ID:          job.Id,
		Function:    job.Function,
		State:       stateOf(job.State),
		Key:         job.Key,
		Priority:    priorityOf(job.Priority),
		GroupID:     job.GroupId,
		Metadata:    job.Metadata,
		Attempt:     int(job.Attempt),
		MaxAttempts: int(job.Retry.GetMaxAttempts()),
		AtMostOnce:  job.GetAtMostOnce(),
		Snoozes:     int(job.Snoozes),
		Progress:    progressOf(job.Progress),
		Log:         job.Log,
		Err:         jobError(job.Id, job.State, job.Error),
		CreatedAt:   timeOf(job.CreatedAt),
		DueAt:       timeOf(job.DueAt),
		StartedAt:   timeOf(job.StartedAt),
		FinishedAt:  timeOf(job.FinishedAt),
		Steps:       stepInfos(job.Journal),
	}
}

// Cancel ends a waiting job at once. The handler of a running job gets a [CancelledError] with the reason, and may still complete
// the job. The error is [ErrWrongState] if the job has succeeded, failed or expired.
func (c *Client) Cancel(ctx context.Context, id, reason string) error {
	request := &pb.CancelJobRequest{Namespace: c.pool.namespace, JobId: id, Reason: fitText(reason, messageTextMax)}
	return plain(c.call(ctx, "JobService/CancelJob", request, new(pb.CancelJobResponse)))
}

// JobFilter selects the jobs of [Client.Jobs]. Omit a field to match all jobs. A field that is set to an empty value, such as the
// key "", is rejected with [ErrInvalidField]. The fields have the type any to make that difference.
type JobFilter struct {
	// Function, Key, GroupID and ErrorCode take a string.
	Function, Key, GroupID, ErrorCode any
	// States takes a []State.
	States any
	// Metadata takes a map[string]string with the pairs that a job must have.
	Metadata any
	// Since and Until take a time.Time. They limit the time of the end of a job, or of the acceptance of an unfinished one.
	Since, Until any
}

// condition returns a field of a JobFilter, or the zero value if it is omitted.
func condition[T any](c *converter, name string, field any) (value T) {
	if field == nil {
		return value
	}
	given, wanted := reflect.ValueOf(field), reflect.TypeFor[T]()
	if given.Kind() != wanted.Kind() || !given.CanConvert(wanted) {
		c.fail(fmt.Errorf("%s: expected a %v, not a %T", name, wanted, field))
		return value
	}
	value = given.Convert(wanted).Interface().(T)
	if at, isTime := any(value).(time.Time); isTime && at.IsZero() || !isTime && given.Len() == 0 {
		c.fail(fmt.Errorf("%s has no value: omit it to select any value", name))
	}
	return value
}

func (f JobFilter) request() (*pb.ListJobsRequest, error) {
	var c converter
	text := func(name string, field any) *string {
		if field == nil {
			return nil
		}
		return new(c.text(name, condition[string](&c, name, field)))
	}
	filter := &pb.JobFilter{
		Function:  text("Function", f.Function),
		Key:       text("Key", f.Key),
		GroupId:   text("GroupID", f.GroupID),
		ErrorCode: text("ErrorCode", f.ErrorCode),
		Metadata:  condition[map[string]string](&c, "Metadata", f.Metadata),
		Since:     timestamp(condition[time.Time](&c, "Since", f.Since)),
		Until:     timestamp(condition[time.Time](&c, "Until", f.Until)),
	}
	for _, state := range condition[[]State](&c, "States", f.States) {
		wire := pb.JobState(pb.JobState_value["JOB_STATE_"+strings.ToUpper(string(state))])
		c.need(stateOf(wire) != "", "States", "states such as gearmesh.Failed")
		filter.States = append(filter.States, wire)
	}
	if c.err != nil {
		return nil, newError(ErrInvalidField, "JobFilter.%w", c.err)
	}
	return &pb.ListJobsRequest{Filter: filter}, nil
}

// Jobs yields the matching jobs without their logs, oldest first. It reads them page by page, and ends after an error.
func (c *Client) Jobs(ctx context.Context, filter JobFilter) iter.Seq2[*JobInfo, error] {
	return func(yield func(*JobInfo, error) bool) {
		request, err := filter.request()
		for err == nil {
			request.Namespace = c.pool.namespace
			page := new(pb.ListJobsResponse)
			if err = c.read(ctx, "JobService/ListJobs", request, page); err != nil {
				break
			}
			for _, job := range page.Jobs {
				if !yield(jobInfo(job), nil) {
					return
				}
			}
			if request.PageToken = page.NextPageToken; request.PageToken == "" {
				return
			}
		}
		yield(nil, err)
	}
}

// Retry queues a failed, cancelled or expired job again, with all its attempts. The error is [ErrWrongState] for another state.
// After [Error.OutcomeUnknown], read the job before you repeat the call.
func (c *Client) Retry(ctx context.Context, id string) error {
	request := &pb.RetryJobRequest{Namespace: c.pool.namespace, JobId: id}
	return plain(c.call(ctx, "JobService/RetryJob", request, new(pb.RetryJobResponse)))
}

// Delete removes a job and its result. The error is [ErrWrongState] if the job has not ended.
func (c *Client) Delete(ctx context.Context, id string) error {
	request := &pb.DeleteJobRequest{Namespace: c.pool.namespace, JobId: id}
	return plain(c.call(ctx, "JobService/DeleteJob", request, new(pb.DeleteJobResponse)))
}
