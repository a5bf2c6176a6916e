package gearmesh

import (
	"context"
	"errors"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// Schedule submits a job at recurring times. Set either Cron or Every.
type Schedule struct {
	// Name identifies the schedule in its set.
	Name string
	// Job is the template of the jobs, from [Definition.Submission]. It cannot have an id, a start time, a group, conditions,
	// or another unique rule than [UniqueKey]. Middleware does not see it.
	Job *Submission
	// Cron is an expression such as "30 2 * * mon-fri" or "@daily".
	Cron string
	// Every is a fixed interval of at least 1 s.
	Every time.Duration
	// TimeZone is an IANA name such as "Europe/Berlin". Default: UTC.
	TimeZone string
	// Jitter is the upper bound of a constant delay, which spreads the schedules that have the same times.
	Jitter time.Duration
	// Start and End bound the times, inclusive. Zero: no bound.
	Start, End time.Time
	// SkipOverlap omits a time while a job of the schedule has not ended.
	SkipOverlap bool
	// ReplaceOverlap cancels the unfinished job of the schedule at each time, and starts the new job after its end. It excludes
	// SkipOverlap.
	ReplaceOverlap bool
	// SkipGap omits local times that do not exist because the clocks go forward. By default they get one job after the gap.
	SkipGap bool
	// RepeatFold gives two jobs to a local time that occurs twice because the clocks go back.
	RepeatFold bool
	// CatchUp is the number of overdue times that still get a job after an outage. Default: 1. Negative: none.
	CatchUp int
	// CatchUpWindow is the largest age of such a time. Zero: no bound.
	CatchUpWindow time.Duration
	// Paused pauses the schedule. For an existing schedule, only a change of this value has an effect.
	Paused bool
}

// ScheduleSet holds all schedules of an application.
type ScheduleSet struct {
	Name      string
	Schedules []Schedule
	// AllowEmpty must be true to apply a set without schedules, which deletes all of them.
	AllowEmpty bool
	// DryRun reports the changes without making them.
	DryRun bool
}

// ScheduleChanges lists the names of schedules by the effect of [Client.ApplySchedules].
type ScheduleChanges struct {
	Created, Changed, Removed, Unchanged []string
}

// ApplySchedules creates, changes and deletes schedules, all or none, so that the cluster has exactly those of the set. Each
// instance of an application can call it at its start.
func (c *Client) ApplySchedules(ctx context.Context, set ScheduleSet) (*ScheduleChanges, error) {
	request := &pb.ApplySchedulesRequest{Namespace: c.pool.namespace, Set: set.Name, DryRun: set.DryRun, AllowEmpty: set.AllowEmpty}
	for _, schedule := range set.Schedules {
		declared, err := schedule.declared()
		if err != nil {
			return nil, newError(ErrInvalidField, "schedule %q: %w", schedule.Name, err)
		}
		request.Schedules = append(request.Schedules, declared)
	}
	response := new(pb.ApplySchedulesResponse)
	request.RequestId = c.ids.next()
	err := c.call(ctx, "ScheduleService/ApplySchedules", request, response)
	if err != nil && (err.Reason == ErrIDTooOld || err.Reason == ErrIDInFuture) {
		// The local clock is wrong, so the node chooses the id. A repetition still leaves the same set.
		request.RequestId = ""
		err = c.call(ctx, "ScheduleService/ApplySchedules", request, response)
	}
	if err != nil {
		return nil, err
	}
	return &ScheduleChanges{response.Created, response.Changed, response.Removed, response.Unchanged}, nil
}

func (s Schedule) declared() (*pb.DeclaredSchedule, error) {
	if s.Job == nil {
		return nil, errors.New("the field Job is required")
	}
	job, invalid := s.Job.spec()
	if invalid != nil {
		return nil, invalid.cause
	}
	if job.Unique != nil || job.GroupId != "" || job.After != nil {
		return nil, errors.New("its jobs cannot have a group, conditions, or another unique rule than UniqueKey")
	}
	if s.SkipOverlap && s.ReplaceOverlap {
		return nil, errors.New("set only one of SkipOverlap and ReplaceOverlap")
	}
	var c converter
	timing := &pb.Timing{
		Cron:          c.text("Cron", s.Cron),
		Every:         c.duration("Every", s.Every),
		TimeZone:      c.text("TimeZone", s.TimeZone),
		Jitter:        c.duration("Jitter", s.Jitter),
		StartAt:       timestamp(s.Start),
		EndAt:         timestamp(s.End),
		CatchUpWindow: c.duration("CatchUpWindow", s.CatchUpWindow),
	}
	if s.SkipOverlap {
		timing.Overlap = pb.Overlap_OVERLAP_SKIP
	}
	if s.ReplaceOverlap {
		timing.Overlap = pb.Overlap_OVERLAP_REPLACE
	}
	if s.SkipGap {
		timing.Gap = pb.Gap_GAP_SKIP
	}
	if s.RepeatFold {
		timing.Fold = pb.Fold_FOLD_BOTH
	}
	if s.CatchUp != 0 {
		timing.CatchUpMax = new(c.count("CatchUp", max(0, s.CatchUp)))
	}
	return &pb.DeclaredSchedule{Name: c.text("Name", s.Name), Timing: timing, Job: job, Paused: s.Paused}, c.err
}
