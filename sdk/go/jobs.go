package gearmesh

import (
	"context"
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
}

// Job reads a job without waiting for its end.
func (c *Client) Job(ctx context.Context, id string) (*JobInfo, error) {
	job := new(pb.Job)
	request := &pb.GetJobRequest{Namespace: c.pool.namespace, JobId: id, View: pb.JobView_JOB_VIEW_FULL}
	if err := c.read(ctx, "JobService/GetJob", request, job, ""); err != nil {
		return nil, err
	}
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
	}, nil
}

// Cancel ends a waiting job at once. The handler of a running job gets a [CancelledError] with the reason, and may still complete
// the job. The error is [ErrWrongState] if the job has succeeded, failed or expired.
func (c *Client) Cancel(ctx context.Context, id, reason string) error {
	request := &pb.CancelJobRequest{Namespace: c.pool.namespace, JobId: id, Reason: fitText(reason, messageTextMax)}
	return plain(c.call(ctx, "JobService/CancelJob", request, new(pb.CancelJobResponse), ""))
}
