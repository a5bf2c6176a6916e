package gearmesh_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

type panicky struct{}

func (panicky) MarshalJSON() ([]byte, error) { panic("broken") }

func TestAResultThatCannotTravelRepeatsNoWork(t *testing.T) {
	t.Parallel()
	client, ctx := gearmeshtest.StartNode(t, "--limits-blob-bytes-max", "1MiB").Client, t.Context()
	results := map[string]any{
		"Cause.s: ":     struct{ Cause error }{errors.New("secret")},
		"time.Duration": time.Second,
		"has panicked":  panicky{},
		"too large":     strings.Repeat("secret", 1<<19),
	}
	worker := gearmesh.NewWorker(client, gearmesh.WorkerConfig{Logger: logger(t)})
	f, void := gearmesh.Function[string, any]("f"), gearmesh.Function[string, struct{}]("f")
	f.Handle(worker, func(_ context.Context, job *gearmesh.Job[string]) (any, error) { return results[job.Input], nil })
	parent := gearmesh.Function[string, string]("parent")
	parent.Handle(worker, func(ctx context.Context, job *gearmesh.Job[string]) (_ string, err error) {
		switch job.Input {
		case "child":
			_, err = f.Call(ctx, "x", "Cause.s: ")
		case "void":
			_, err = void.Call(ctx, "x", "Cause.s: ")
		case "step":
			_, err = gearmesh.RunStep(ctx, "x", func(context.Context, string) (any, error) { return results["Cause.s: "], nil })
		case "duration":
			_, err = gearmesh.RunStep(ctx, "x", func(context.Context, string) (time.Duration, error) { return time.Second, nil })
		case "checkpoint":
			return "", job.SaveCheckpoint(ctx, results["Cause.s: "])
		case "successor":
			_, err = f.Results(ctx, job.Assignment)
			return fmt.Sprint(err), nil
		}
		if _, isCaught := errors.AsType[*gearmesh.StepError](err); isCaught {
			return "undone", nil
		}
		return "continued", err
	}, gearmesh.HandleDurable())
	gearmeshtest.RunWorker(t, worker)

	for problem := range results {
		_, err := f.Run(ctx, client, problem)
		is(t, err, gearmesh.ErrInvalidResult)
		contains(t, err, problem)
		equal(t, strings.Contains(err.Error(), "secret"), false)
		job := must(client.Job(ctx, as[*gearmesh.Error](t, err).JobID))
		equal(t, []any{job.State, job.Attempt}, []any{gearmesh.Succeeded, 1})
		_, err = gearmesh.Function[string, []byte]("f").Ticket(client, job.ID).Result(ctx)
		is(t, err, gearmesh.ErrInvalidResult)
		must(void.Ticket(client, job.ID).Result(ctx))
		contains(t, must(parent.Run(ctx, client, "successor", gearmesh.After(gearmesh.OnSuccess, job.ID))), problem)
	}
	for input, code := range map[string]string{"child": "INVALID_RESULT", "step": "INVALID_STEP", "checkpoint": "INVALID_CHECKPOINT"} {
		_, err := parent.Run(ctx, client, input)
		failure := as[*gearmesh.JobError](t, err)
		contains(t, failure, "Cause.s: ")
		equal(t, []any{failure.Code, must(client.Job(ctx, failure.JobID)).Attempt}, []any{code, 1})
	}
	for _, input := range []string{"void", "duration"} {
		equal(t, must(parent.Run(ctx, client, input)), "continued")
	}
}

func TestALossyInputOrSignalIsRejected(t *testing.T) {
	client, f := gearmeshtest.NewRecorder(t).Client, gearmesh.Function[any, any]("f")
	for _, value := range []any{"\xff", time.Second, errors.New("e")} {
		_, err := f.Submit(t.Context(), client, value)
		is(t, err, gearmesh.ErrInvalidField)
		_, err = client.Signal(t.Context(), "job", "name", value)
		is(t, err, gearmesh.ErrInvalidField)
		report := gearmeshtest.RunHandler(t, f, func(context.Context, *gearmesh.Job[any]) (any, error) { return value, nil }, gearmeshtest.Attempt[any]{})
		equal(t, report.Outcome, gearmeshtest.Succeeded)
		is(t, report.Err, gearmesh.ErrInvalidResult)
	}
}

func TestMiddlewareCannotInventASuccess(t *testing.T) {
	for i, c := range []struct {
		skips, calls bool
		err          error
		want         gearmeshtest.Outcome
	}{
		{calls: true, want: gearmeshtest.Succeeded},
		{calls: true, err: errors.New("e"), want: gearmeshtest.Failed},
		{calls: true, err: gearmesh.Snooze(time.Second), want: gearmeshtest.Snoozed},
		{calls: true, skips: true, err: errors.New("e"), want: gearmeshtest.Failed},
		{want: gearmeshtest.Failed},
		{skips: true, want: gearmeshtest.Succeeded},
	} {
		swallow := func(next gearmesh.HandlerFunc) gearmesh.HandlerFunc {
			return func(ctx context.Context, job *gearmesh.Assignment) error {
				if c.calls {
					next(ctx, job)
				}
				if c.skips {
					job.Skip()
				}
				return nil
			}
		}
		handler := func(context.Context, *gearmesh.Job[int]) (struct{}, error) { return struct{}{}, c.err }
		attempt := gearmeshtest.Attempt[int]{Middleware: []gearmesh.HandlerMiddleware{swallow}}
		equal(t, []any{i, gearmeshtest.RunHandler(t, gearmesh.Function[int, struct{}]("f"), handler, attempt).Outcome}, []any{i, c.want})
	}
	hide := func(next gearmesh.SubmitFunc) gearmesh.SubmitFunc {
		return func(ctx context.Context, jobs []*gearmesh.Submission) ([]gearmesh.SubmitResult, error) {
			results, _ := next(ctx, jobs)
			return results, nil
		}
	}
	_, err := gearmeshtest.NewRecorder(t, hide).Client.SubmitMany(t.Context(), send.Submission(ada), send.Submission(mail{}))
	is(t, err, gearmesh.ErrInvalidField)
}

func TestAnEmptyConditionIsRejected(t *testing.T) {
	client := gearmeshtest.NewRecorder(t).Client
	for problem, filter := range map[string]gearmesh.JobFilter{
		"Function has no value":  {Function: ""},
		"Key has no value":       {Function: "f", Key: ""},
		"GroupID has no value":   {GroupID: ""},
		"ErrorCode has no value": {ErrorCode: ""},
		"States has no value":    {States: []gearmesh.State(nil)},
		"Metadata has no value":  {Metadata: map[string]string{}},
		"Since has no value":     {Since: time.Time{}},
		"Until has no value":     {Until: time.Time{}},
		"Key: expected a string": {Key: 65},
		"States: expected a []":  {States: gearmesh.Failed},
	} {
		var last error
		for _, last = range client.Jobs(t.Context(), filter) {
		}
		contains(t, last, "JobFilter."+problem)
	}
}

func TestMiddlewareReplacesAPayload(t *testing.T) {
	t.Parallel()
	submit := func(next gearmesh.SubmitFunc) gearmesh.SubmitFunc {
		return func(ctx context.Context, jobs []*gearmesh.Submission) ([]gearmesh.SubmitResult, error) {
			jobs[0].Payload.Data = []byte("2")
			return next(ctx, jobs)
		}
	}
	handle := func(next gearmesh.HandlerFunc) gearmesh.HandlerFunc {
		return func(ctx context.Context, job *gearmesh.Assignment) error {
			job.Payload.Data = append([]byte("3"), job.Payload.Data...)
			return next(ctx, job)
		}
	}
	endpoints := []string{gearmeshtest.StartNode(t).Endpoint}
	client := connect(t, gearmesh.Config{Endpoints: endpoints, Middleware: []gearmesh.SubmitMiddleware{submit}})
	worker := gearmesh.NewWorker(client, gearmesh.WorkerConfig{Middleware: []gearmesh.HandlerMiddleware{handle}})
	f := gearmesh.Function[int, int]("echo")
	f.Handle(worker, func(_ context.Context, job *gearmesh.Job[int]) (int, error) { return job.Input, nil })
	gearmeshtest.RunWorker(t, worker)
	equal(t, must(f.Run(t.Context(), client, 1)), 32)
}
