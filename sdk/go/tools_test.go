package gearmesh_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshotel"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

func TestRecorderShowsOptionsInTheirPrecedence(t *testing.T) {
	tag := func(name string) gearmesh.SubmitMiddleware {
		return func(next gearmesh.SubmitFunc) gearmesh.SubmitFunc {
			return func(ctx context.Context, jobs []*gearmesh.Submission) ([]gearmesh.SubmitResult, error) {
				jobs[0].SetMetadata("path", jobs[0].Metadata["path"]+name)
				return next(ctx, jobs)
			}
		}
	}
	recorder := gearmeshtest.NewRecorder(t, tag("a"), tag("b"))
	keyed := gearmesh.Function[mail, string]("send", gearmesh.Key("default"), gearmesh.Attempts(3)).
		With(func(m mail) gearmesh.Option { return gearmesh.Key(m.To) })
	ticket := must(keyed.Submit(t.Context(), recorder.Client, ada))
	again := keyed.Submission(ada, gearmesh.Key("call"), gearmesh.Retry(gearmesh.RetryPolicy{Multiplier: 3}))
	must(recorder.Client.SubmitMany(t.Context(), again))
	must(recorder.Client.SubmitAll(t.Context(), again))
	is(t, recorder.Client.Cancel(t.Context(), ticket.ID, ""), nil)

	jobs := gearmeshtest.Submitted(recorder, send)
	equal(t, []any{jobs[0].ID, jobs[0].Input, jobs[0].Key}, []any{ticket.ID, ada, ada.To})
	equal(t, []any{jobs[2].Key, jobs[2].Retry, jobs[2].Metadata["path"]}, []any{"call", gearmesh.RetryPolicy{Attempts: 3, Multiplier: 3}, "ab"})
	equal(t, len(gearmeshtest.Submitted(recorder, echo)), 0)
	equal(t, recorder.Cancelled(), []string{ticket.ID})
	_, err := ticket.Result(t.Context())
	contains(t, err, "StartNode")
}

func TestInvalidSubmissionsNameTheirField(t *testing.T) {
	recorder := gearmeshtest.NewRecorder(t)
	for want, option := range map[string]gearmesh.Option{
		"Attempts":       gearmesh.Attempts(0),
		"RunTimeout":     gearmesh.RunTimeout(30),
		"Delay":          gearmesh.Delay(-time.Second),
		"Debounce":       gearmesh.Debounce("", time.Second, 0),
		"Throttle":       gearmesh.Throttle("k", 0),
		"IdempotencyKey": gearmesh.IdempotencyKey(""),
		"InGroup":        gearmesh.InGroup(""),
		"After":          gearmesh.After(gearmesh.OnSuccess, ""),
		"Metadata":       gearmesh.Metadata("name", "\xff"),
		"Priority":       gearmesh.Priority(7),
		"OnEvent":        gearmesh.OnEvent(func(gearmesh.Event) {}),
	} {
		_, err := send.Submit(t.Context(), recorder.Client, ada, option)
		is(t, err, gearmesh.ErrInvalidField)
		contains(t, err, want)
	}
	_, err := send.Submit(t.Context(), recorder.Client, mail{"nobody"})
	contains(t, err, "send: input: to: expected an address")
	equal(t, len(gearmeshtest.Submitted(recorder, send)), 0)
}

func TestRunHandlerReportsWhatAWorkerSends(t *testing.T) {
	report := gearmeshtest.RunHandler(t, count, func(ctx context.Context, job *gearmesh.Job[int]) (int, error) {
		var done int
		must(job.LoadCheckpoint(&done))
		job.Progress(1, 2, "half")
		job.Logger().Info("loaded", "attempt", job.Attempt, "key", job.Key)
		inputs := must(count.Results(ctx, job.Assignment))
		return job.Input + inputs[0], errors.Join(job.SaveCheckpoint(ctx, done+1), job.SendData(ctx, make([]byte, 1<<20)), job.SendData(ctx, nil))
	}, gearmeshtest.Attempt[int]{
		Input: 1, Number: 2, Checkpoint: 6, Options: []gearmesh.Option{gearmesh.Key("acme")},
		Predecessors: []gearmeshtest.Predecessor{{Function: "other", Code: "BROKEN"}, {Function: "count", Result: 10}},
	})
	var saved int
	report.Checkpoint(&saved)
	equal(t, []any{report.Outcome, report.Result, saved, report.Progress.Message, len(report.Data)}, []any{gearmeshtest.Succeeded, 11, 7, "half", 2})
	contains(t, report.Log, "msg=loaded attempt=2 key=acme\n")
}

func TestEveryEndOfAHandlerHasAnOutcome(t *testing.T) {
	broken := errors.New("broken")
	for want, end := range map[string]func(context.Context) error{
		"failed ERROR true 0s":         func(context.Context) error { return fmt.Errorf("a: %w", gearmesh.Permanent(broken)) },
		"failed ERROR false 1m0s":      func(context.Context) error { return gearmesh.RetryAfter(time.Minute, broken) },
		"snoozed  false 1h0m0s":        func(context.Context) error { return gearmesh.Snooze(time.Hour) },
		"released  false 0s":           func(context.Context) error { return gearmesh.ErrRelease },
		"failed PANIC false 0s":        func(context.Context) error { panic("\xff") },
		"failed PANIC false 0s Goexit": func(context.Context) error { runtime.Goexit(); return nil },
		"failed PANIC false 0s nil":    func(context.Context) error { return (*gearmesh.Failure)(nil) },
	} {
		r := gearmeshtest.RunHandler(t, count, func(ctx context.Context, _ *gearmesh.Job[int]) (int, error) { return 0, end(ctx) }, gearmeshtest.Attempt[int]{})
		if got := fmt.Sprintf("%s %s %v %v", r.Outcome, r.Code, r.Permanent, r.Delay); !strings.HasPrefix(want, got) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// tracing records spans. The span n has the id n.
type tracing struct {
	noop.TracerProvider
	spans []*span
}

type tracer struct {
	noop.Tracer
	*tracing
}

type span struct {
	noop.Span
	name        string
	own, parent trace.SpanContext
	status      codes.Code
	ended       bool
}

func (p *tracing) Tracer(string, ...trace.TracerOption) trace.Tracer { return tracer{tracing: p} }

func (t tracer) Start(ctx context.Context, name string, _ ...trace.SpanStartOption) (context.Context, trace.Span) {
	own := trace.SpanContextConfig{TraceID: trace.TraceID{9}, SpanID: trace.SpanID{byte(len(t.spans) + 1)}, TraceFlags: trace.FlagsSampled}
	s := &span{name: name, own: trace.NewSpanContext(own), parent: trace.SpanContextFromContext(ctx)}
	t.spans = append(t.spans, s)
	return trace.ContextWithSpan(ctx, s), s
}

func (s *span) SpanContext() trace.SpanContext      { return s.own }
func (s *span) SetStatus(code codes.Code, _ string) { s.status = code }
func (s *span) End(...trace.SpanEndOption)          { s.ended = true }

func TestOneTraceLeadsFromTheSubmissionToTheHandler(t *testing.T) {
	provider := new(tracing)
	recorder := gearmeshtest.NewRecorder(t, gearmeshotel.Submissions(provider))
	must(count.Submit(t.Context(), recorder.Client, 1))
	header := gearmeshtest.Submitted(recorder, count)[0].Traceparent
	equal(t, header, "00-09000000000000000000000000000000-0100000000000000-01")

	var active trace.Span
	for _, end := range []func() error{func() error { return gearmesh.Snooze(0) }, func() error { panic("broken") }} {
		gearmeshtest.RunHandler(t, count, func(ctx context.Context, _ *gearmesh.Job[int]) (int, error) {
			active = trace.SpanFromContext(ctx)
			return 0, end()
		}, gearmeshtest.Attempt[int]{
			Options:    []gearmesh.Option{gearmesh.Traceparent(header)},
			Middleware: []gearmesh.HandlerMiddleware{gearmeshotel.Handlers(provider)},
		})
	}
	sent, snoozed, failed := provider.spans[0], provider.spans[1], provider.spans[2]
	equal(t, []any{sent.name, sent.ended, failed.name, failed.ended}, []any{"send count", true, "process count", true})
	equal(t, []codes.Code{snoozed.status, failed.status}, []codes.Code{codes.Unset, codes.Error})
	equal(t, failed.parent, sent.own.WithRemote(true))
	equal(t, active.SpanContext(), failed.own)
}
