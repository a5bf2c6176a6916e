// A photo service: every function, option, field and constant of the Go SDK in release 0.3.0. Later versions compile and run it as it
// stands. It is a test, because the package gearmeshtest needs one. GEARMESH_TEST_PROGRAM names the program gearmesh.
package photos

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	gm "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshotel"
	"gearmesh.invalid/sdk/go/gearmeshtest"
	"go.opentelemetry.io/otel/trace/noop"
)

type Photo struct {
	Owner string
	Width int
}

const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

var (
	Resize *gm.Definition[Photo, int] = gm.Function[Photo, int]("resize", gm.Attempts(3)).
		With(func(photo Photo) gm.Option { return gm.Key(photo.Owner) })
	Album = gm.Function[struct{}, []int]("album")
	Act   = gm.Function[string, string]("act")
	// No worker offers this function.
	Print = gm.Function[gm.Payload, struct{}]("print")

	errNoFilm = errors.New("no film")
	paper     = gm.Payload{Data: []byte("x"), ContentType: "image/png"}
)

func same[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func resize(ctx context.Context, job *gm.Job[Photo]) (int, error) {
	var tries int
	found := must(job.LoadCheckpoint(&tries))
	job.Progress(1, 2, "loaded")
	job.Logf("width %d", job.Input.Width)
	job.Logger().Info("resized")
	if err := errors.Join(job.SaveCheckpoint(ctx, tries+1), job.SendData(ctx, []byte("chunk"))); err != nil || found {
		return job.Input.Width * tries, err
	}
	return 0, &gm.Failure{Err: errNoFilm, Code: "COLD", RetryAfter: time.Millisecond, PauseKey: true}
}

func album(ctx context.Context, job *gm.Job[struct{}]) ([]int, error) {
	var widths []int
	for one, err := range job.Predecessors(ctx) {
		var before *gm.Predecessor = must(one, err)
		if before.ID == "" || before.Function != Resize.Name() || before.State != gm.Succeeded || before.Err != nil {
			return nil, gm.Permanent(fmt.Errorf("unexpected %+v", before))
		}
		width := len(before.GroupID) + len(before.Metadata)
		widths = append(widths, must(width, before.Result(ctx, &width)))
	}
	return append(widths, must(Resize.Results(ctx, job.Assignment))...), nil
}

func act(ctx context.Context, job *gm.Job[string]) (string, error) {
	switch job.Input {
	case "fail":
		return "", &gm.Failure{Err: errNoFilm, Code: "NO_FILM", Permanent: true, Details: []byte("roll 7")}
	case "give up":
		return "", gm.Permanent(errNoFilm)
	case "retry":
		return "", gm.RetryAfter(time.Minute, errNoFilm)
	case "snooze":
		return "", gm.Snooze(time.Hour)
	case "pause":
		return "", &gm.SnoozeError{Delay: time.Hour, PauseKey: true}
	case "release":
		return "", gm.ErrRelease
	case "wait":
		<-ctx.Done()
		cancelled, ok := errors.AsType[*gm.CancelledError](context.Cause(ctx))
		if !ok || errors.Is(cancelled, gm.ErrStopping) || cancelled.Deadline.IsZero() || cancelled.Error() == "" {
			return "", gm.Permanent(context.Cause(ctx))
		}
		return cancelled.Reason, nil
	}
	var a *gm.Assignment = job.Assignment
	return fmt.Sprintln(a.ID != "", a.Namespace, a.Function, string(a.Payload.Data), a.Attempt, a.MaxAttempts, a.Snoozes,
		a.LeaseToken > 0, a.Key, a.UniqueKey, a.GroupID == "", a.Priority == gm.High, a.Metadata, a.Traceparent[:35],
		a.CreatedAt.IsZero(), a.ScheduleID == "", a.NominalAt.IsZero()), nil
}

func TestWithCluster(t *testing.T) {
	var node *gearmeshtest.Node = gearmeshtest.StartNode(t, "--log-level", "info")
	var stamp gm.SubmitMiddleware = func(next gm.SubmitFunc) gm.SubmitFunc {
		return func(ctx context.Context, jobs []*gm.Submission) ([]gm.SubmitResult, error) {
			for _, job := range jobs {
				job.SetMetadata("from", job.Namespace())
			}
			return next(ctx, jobs)
		}
	}
	var attempts atomic.Int32
	var count gm.HandlerMiddleware = func(next gm.HandlerFunc) gm.HandlerFunc {
		return func(ctx context.Context, job *gm.Assignment) error { attempts.Add(1); return next(ctx, job) }
	}
	provider := noop.NewTracerProvider()
	var client *gm.Client = must(gm.Connect(gm.Config{
		Endpoints: []string{node.Endpoint}, Namespace: "default", Timeout: time.Minute,
		Middleware: []gm.SubmitMiddleware{stamp, gearmeshotel.Submissions(provider)},
	}))
	var worker *gm.Worker = gm.NewWorker(client, gm.WorkerConfig{
		Concurrency: 4, Name: "studio", StopTimeout: time.Second, Logger: slog.New(slog.DiscardHandler),
		Middleware: []gm.HandlerMiddleware{count, gearmeshotel.Handlers(provider)},
	})
	Resize.Handle(worker, resize, []gm.HandleOption{gm.HandleConcurrency(2), gm.HandleTimeout(time.Hour)}...)
	Act.Handle(worker, act)
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error)
	go func() { stopped <- worker.Run(ctx) }()
	second := gm.NewWorker(node.Client, gm.WorkerConfig{})
	Album.Handle(second, album)
	gearmeshtest.RunWorker(t, second)

	for _, part := range []func(*testing.T, *gm.Client){runJobs, endJobs, joinJobs, groupJobs, scheduleJobs} {
		part(t, client)
	}
	node.Drain(t)
	stop()
	same(t, errors.Join(<-stopped, client.Close()), nil)
	same(t, attempts.Load() >= 9, true)
	_, err := client.Job(t.Context(), "01JZ0000000000000000000000")
	same(t, errors.Is(err, gm.ErrClosed), true)

	token := func(context.Context) (string, error) { return "secret", nil }
	for _, config := range []gm.Config{{Token: "secret"}, {TokenFunc: token}} {
		config.Endpoints, config.TLS = []string{node.Endpoint}, &tls.Config{}
		secure := must(gm.Connect(config))
		_, err = Act.Submit(t.Context(), secure, "")
		same(t, errors.Is(err, gm.ErrTLS), true)
		secure.Close()
	}
}

func runJobs(t *testing.T, client *gm.Client) {
	ctx := t.Context()
	events := map[gm.EventKind]gm.Event{}
	same(t, must(Resize.Run(ctx, client, Photo{"ada", 20}, gm.OnEvent(func(e gm.Event) { events[e.Kind] = e }))), 20)
	ended := events[gm.EventEnded]
	same(t, []any{ended.State, ended.Attempt, ended.Err == nil}, []any{gm.Succeeded, 2, true})
	same(t, []string{events[gm.EventStarted].Worker, events[gm.EventAttemptFailed].Err.Code}, []string{"studio", "COLD"})
	same(t, []string{events[gm.EventAccepted].JobID, string(events[gm.EventData].Data)}, []string{ended.JobID, "chunk"})
	same(t, events[gm.EventProgress].Progress, gm.Progress{Done: 1, Total: 2, Message: "loaded"})

	options := []gm.Option{
		gm.Key("bob"), gm.UniqueKey("u"), gm.Priority(gm.High), gm.Metadata("k", "v"), gm.Traceparent(trace),
		gm.At(time.Now()), gm.StartDeadline(time.Now().Add(time.Hour)), gm.RunTimeout(time.Hour), gm.Retention(time.Hour),
		gm.Retry(gm.RetryPolicy{Attempts: 7, InitialBackoff: time.Second, MaxBackoff: time.Minute, Multiplier: 2, Jitter: 0.5}),
	}
	var ticket *gm.Ticket[string] = must(Act.Submit(ctx, client, "tell", options...))
	same(t, ticket.Disposition, gm.Created)
	same(t, must(Act.Submit(ctx, client, "tell", append(options, gm.ID(ticket.ID))...)).Disposition, gm.SameID)
	same(t, must(Act.Ticket(client, ticket.ID).Result(ctx)),
		`true default act "tell" 1 7 0 true bob u true true map[from:default k:v] `+trace[:35]+" false true true\n")
	var job *gm.JobInfo = must(client.Job(ctx, ticket.ID))
	same(t, job, &gm.JobInfo{
		ID: ticket.ID, Function: "act", State: gm.Succeeded, Key: "bob", Priority: gm.High, GroupID: "",
		Metadata: map[string]string{"from": "default", "k": "v"}, Attempt: 1, MaxAttempts: 7, Snoozes: 0, Progress: gm.Progress{},
		Log: "", Err: nil, CreatedAt: job.CreatedAt, DueAt: time.Time{}, StartedAt: job.StartedAt, FinishedAt: job.FinishedAt,
	})
}

func endJobs(t *testing.T, client *gm.Client) {
	ctx := t.Context()
	_, err := Act.Run(ctx, client, "fail")
	failed, _ := errors.AsType[*gm.JobError](err)
	same(t, []any{failed.State, failed.Code, failed.Message, string(failed.Details)}, []any{gm.Failed, "NO_FILM", "no film", "roll 7"})
	same(t, failed.JobID != "" && strings.Contains(failed.Error()+failed.Stack, "no film"), true)

	waiting := must(Act.Submit(ctx, client, "wait"))
	for event, err := range client.Watch(ctx, waiting.ID) {
		if must(event, err).State == gm.Running {
			break
		}
	}
	same(t, client.Cancel(ctx, waiting.ID, "enough"), nil)
	same(t, must(waiting.Result(ctx)), "enough")

	_, err = Act.Submit(ctx, client, "other content", gm.ID(waiting.ID))
	refusal, _ := errors.AsType[*gm.Error](err)
	same(t, []any{refusal.Reason, refusal.OutcomeUnknown, refusal.JobID, refusal.RetryAfter}, []any{gm.ErrIDReused, false, waiting.ID, time.Duration(0)})
	same(t, refusal.Is(gm.ErrIDReused) && strings.Contains(refusal.Error(), refusal.Message) && len(refusal.Fields) == 0, true)
	same(t, refusal.Metadata["limit"] == "" && !errors.Is(refusal.Unwrap(), context.Canceled), true)
}

func joinJobs(t *testing.T, client *gm.Client) {
	ctx := t.Context()
	for _, one := range []struct {
		rule gm.Option
		want gm.Disposition
	}{
		{gm.Debounce("a", time.Hour, 2*time.Hour), gm.Replaced},
		{gm.Throttle("b", time.Hour), gm.Coalesced},
		{gm.IdempotencyKey("c"), gm.Coalesced},
		{gm.Unique(gm.UniqueRule{Key: "d", OnlyWaiting: true, Replace: true, MaxDelay: time.Hour}), gm.Replaced},
		{gm.Unique(gm.UniqueRule{Key: "e", Window: time.Hour, WindowFromEnd: true}), gm.Coalesced},
	} {
		results := must(client.SubmitMany(ctx, Print.Submission(paper, one.rule), Print.Submission(paper, one.rule)))
		same(t, results[1], gm.SubmitResult{ID: results[0].ID, Disposition: one.want, Err: nil})
		same(t, client.Cancel(ctx, results[0].ID, ""), nil)
	}
}

func groupJobs(t *testing.T, client *gm.Client) {
	ctx := t.Context()
	same(t, must(client.CreateGroup(ctx, gm.GroupConfig{ID: "all"})).State, gm.GroupOpen)
	must(client.CreateGroup(ctx, gm.GroupConfig{
		ID: "summer", Name: "Summer", ParentID: "all", Keep: true, FailFast: true, IdleTimeout: time.Hour, Retention: time.Hour,
	}))
	member := gm.InGroup("summer")
	results := must(client.SubmitAll(ctx, Resize.Submission(Photo{"ada", 1}, member), Resize.Submission(Photo{"bob", 2}, member)))
	callback := must(Album.Submit(ctx, client, struct{}{}, gm.AfterGroup(gm.OnSuccess, "summer")))
	cleanup := must(Print.Submit(ctx, client, paper, gm.After(gm.OnFailure, results[0].ID)))
	must(client.CloseGroup(ctx, "summer"))
	same(t, must(client.WaitGroup(ctx, "summer")), &gm.GroupInfo{
		ID: "summer", Name: "Summer", State: gm.GroupSucceeded, Jobs: 2, Unfinished: 0, Succeeded: 2, Failed: 0, Skipped: 0, NotNeeded: 0,
	})
	same(t, must(callback.Result(ctx)), []int{1, 2, 1, 2})
	same(t, must(client.Job(ctx, cleanup.ID)).State, gm.Cancelled)
	must(client.CancelGroup(ctx, "all"))
	same(t, must(client.Group(ctx, "all")).State, gm.GroupCancelled)
}

func scheduleJobs(t *testing.T, client *gm.Client) {
	job, start := Print.Submission(paper), time.Now().Add(24*time.Hour)
	apply := func(set gm.ScheduleSet) string {
		var c *gm.ScheduleChanges = must(client.ApplySchedules(t.Context(), set))
		return fmt.Sprint(c.Created, c.Changed, c.Removed, c.Unchanged)
	}
	set := gm.ScheduleSet{Name: "photos", Schedules: []gm.Schedule{
		{Name: "a", Job: job, Every: time.Hour, Paused: true},
		{
			Name: "b", Job: job, Cron: "30 2 * * *", TimeZone: "Europe/Berlin", Jitter: time.Minute, Start: start, End: start.AddDate(1, 0, 0),
			SkipOverlap: true, SkipGap: true, RepeatFold: true, CatchUp: 2, CatchUpWindow: time.Hour,
		},
	}}
	same(t, apply(set), "[a b] [] [] []")
	same(t, apply(gm.ScheduleSet{Name: "photos", AllowEmpty: true, DryRun: true}), "[] [] [a b] []")
	set.Schedules[0].Every = time.Minute
	same(t, apply(set), "[] [a] [] [b]")
}

func TestHandlers(t *testing.T) {
	var report *gearmeshtest.Report[int] = gearmeshtest.RunHandler(t, Resize, resize, gearmeshtest.Attempt[Photo]{
		Input: Photo{"ada", 5}, Options: []gm.Option{gm.Priority(gm.Low)}, Number: 2, Snoozes: 1, NominalAt: time.Now(), Checkpoint: 3,
		Predecessors: []gearmeshtest.Predecessor{{Function: "act", Result: "done"}, {Function: "act", Code: "NO"}},
		Middleware:   []gm.HandlerMiddleware{func(next gm.HandlerFunc) gm.HandlerFunc { return next }}, Context: t.Context(),
	})
	var tries int
	same(t, report.Checkpoint(&tries) && strings.HasPrefix(report.Log, "width 5\n"), true)
	same(t, []any{report.Outcome, report.Result, tries, report.Progress.Done, report.Data}, []any{gearmeshtest.Succeeded, 15, 4, int64(1), [][]byte{[]byte("chunk")}})
	for input, want := range map[string][]any{
		"give up": {gearmeshtest.Failed, true, time.Duration(0), false},
		"retry":   {gearmeshtest.Failed, false, time.Minute, false},
		"snooze":  {gearmeshtest.Snoozed, false, time.Hour, false},
		"pause":   {gearmeshtest.Snoozed, false, time.Hour, true},
		"release": {gearmeshtest.Released, false, time.Duration(0), false},
	} {
		r := gearmeshtest.RunHandler(t, Act, act, gearmeshtest.Attempt[string]{Input: input, Options: []gm.Option{gm.Key("k")}})
		var outcome gearmeshtest.Outcome = r.Outcome
		same(t, []any{outcome, r.Permanent, r.Delay, r.PauseKey}, want)
		same(t, errors.Is(r.Err, errNoFilm) && r.Code != "", outcome == gearmeshtest.Failed)
	}
	failure := &gm.Failure{Err: errNoFilm}
	same(t, failure.Unwrap() == errNoFilm && failure.Error() != (&gm.SnoozeError{}).Error(), true)
}

func TestRecorder(t *testing.T) {
	var recorder *gearmeshtest.Recorder = gearmeshtest.NewRecorder(t, func(next gm.SubmitFunc) gm.SubmitFunc { return next })
	ticket := must(Resize.Submit(t.Context(), recorder.Client, Photo{"ada", 1}, gm.Delay(time.Hour), gm.AfterGroup(gm.OnEnd, "g")))
	same(t, recorder.Client.Cancel(t.Context(), ticket.ID, ""), nil)
	same(t, recorder.Cancelled(), []string{ticket.ID})
	var job gearmeshtest.Recorded[Photo] = gearmeshtest.Submitted(recorder, Resize)[0]
	var ending gm.Ending = gm.OnEnd
	var level gm.PriorityLevel = gm.Normal
	same(t, []any{job.Input, job.Function, job.ID, job.Key, job.Priority, job.Delay, job.After, job.Retry.Attempts},
		[]any{Photo{"ada", 1}, "resize", ticket.ID, "ada", level, time.Hour, []gm.Condition{{JobID: "", GroupID: "g", On: ending}}, 3})
	s := job.Submission
	same(t, s.At.IsZero() && s.StartDeadline.IsZero() && s.RunTimeout == 0 && s.Retention == nil && len(s.Metadata) == 0, true)
	same(t, []string{s.Traceparent, s.Unique.Key, s.GroupID, s.Payload.ContentType}, []string{"", "", "", "application/json"})
}

// Applications store and compare these values.
func TestConstants(t *testing.T) {
	var reasons []string
	for _, reason := range []gm.Reason{
		gm.ErrInvalidField, gm.ErrPayloadTooLarge, gm.ErrLimitReached, gm.ErrNotFound, gm.ErrIDTooOld, gm.ErrIDInFuture, gm.ErrLeaseLost,
		gm.ErrWrongState, gm.ErrUnauthenticated, gm.ErrPermissionDenied, gm.ErrTimedOut, gm.ErrAborted,
	} {
		reasons = append(reasons, string(reason))
	}
	same(t, reasons, strings.Fields("INVALID_FIELD PAYLOAD_TOO_LARGE LIMIT_REACHED NOT_FOUND ID_TOO_OLD ID_IN_FUTURE LEASE_LOST "+
		"WRONG_STATE UNAUTHENTICATED PERMISSION_DENIED TIMED_OUT ABORTED"))
	same(t, []gm.State{gm.Scheduled, gm.Queued, gm.Expired}, []gm.State{"scheduled", "queued", "expired"})
	same(t, []gm.GroupState{gm.GroupClosed, gm.GroupFailed}, []gm.GroupState{"closed", "failed"})
	same(t, []gm.EventKind{gm.EventQueued, gm.EventDataGap, gm.EventCancelling}, []gm.EventKind{"queued", "gap", "cancelling"})
	same(t, slices.Contains([]string{gm.Version, gm.ErrTLS.Error()}, ""), false)
}
