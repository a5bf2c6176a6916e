package gearmesh_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

const day = 24 * time.Hour

var fulfil = gearmesh.Function[int, int]("fulfil", gearmesh.Attempts(3))

type part = func(context.Context) error

func runSteps(t *testing.T, handler part, options ...gearmeshtest.StepsOption) *gearmeshtest.Report[int] {
	return gearmeshtest.RunSteps(t, fulfil, func(ctx context.Context, _ *gearmesh.Job[int]) (int, error) {
		return 1, handler(ctx)
	}, gearmeshtest.Attempt[int]{}, options...)
}

func do(ctx context.Context, name string, action part) error {
	_, err := gearmesh.RunStep(ctx, name, func(ctx context.Context, _ string) (int, error) { return 0, action(ctx) })
	return err
}

func store(ctx context.Context, name string, value any) error {
	_, err := gearmesh.RunStep(ctx, name, func(context.Context, string) (any, error) { return value, nil })
	return err
}

func soldOut(context.Context) error { return &gearmesh.Failure{Code: "SOLD_OUT", Permanent: true} }

func TestStepsOfAHandlerThatIgnoresErrors(t *testing.T) {
	var seen []any
	report := runSteps(t, func(ctx context.Context) error {
		var value int
		gearmesh.Sleep(ctx, "pause", 3*day)
		first, _ := gearmesh.WaitSignal(ctx, "first", day, &value, "yes", "no")
		second, _ := gearmesh.WaitSignal(ctx, "second", day, &value, "yes", "no")
		labels, _ := count.Map(ctx, "labels", []int{1, 2})
		do(ctx, "ship", func(context.Context) error { seen = append(seen, first, second, value, labels); return nil })
		return nil
	}, gearmeshtest.Signal("yes", 4*day+2*time.Hour, nil), gearmeshtest.Signal("no", 4*day+time.Hour, 7),
		gearmeshtest.Child(count, func(n int) (int, error) { return -n, nil }))
	equal(t, seen, []any{"", "no", 7, []int{-1, -2}})
	equal(t, []any{report.Result, report.Elapsed}, []any{1, 4*day + time.Hour})
}

func TestStepsEachGetAllAttempts(t *testing.T) {
	var calls, codes string
	report := runSteps(t, func(ctx context.Context) error {
		for _, name := range []string{"a", "b"} {
			err := do(ctx, name, func(context.Context) error { calls += name; panic("down") })
			if failed, ok := errors.AsType[*gearmesh.StepError](err); ok {
				codes = failed.Code
			}
		}
		return do(ctx, "uncaught", soldOut)
	})
	equal(t, []any{calls, codes, report.Code, report.Steps}, []any{"aaabbb", "PANIC", "SOLD_OUT", []string{"a", "b"}})
}

func TestStepsInParallel(t *testing.T) {
	naps := func(name string, first, second time.Duration) part {
		return func(ctx context.Context) error {
			return errors.Join(gearmesh.Sleep(ctx, name+"1", first), gearmesh.Sleep(ctx, name+"2", second))
		}
	}
	report := runSteps(t, func(ctx context.Context) error {
		return gearmesh.Parallel(ctx, naps("a", day, 3*day), naps("b", 3*day, day))
	})
	equal(t, []any{report.Result, report.Elapsed}, []any{1, 4 * day})

	report = runSteps(t, func(ctx context.Context) error {
		return gearmesh.Parallel(ctx, naps("a", day, day), func(ctx context.Context) error { return do(ctx, "b", soldOut) })
	})
	equal(t, []any{report.Code, report.Steps}, []any{"SOLD_OUT", []string{"a1", "a2"}})
}

func TestStepsThatGiveUpAreNotRecorded(t *testing.T) {
	parent, cancel := context.WithCancel(t.Context())
	defer cancel()
	report := gearmeshtest.RunSteps(t, fulfil, func(ctx context.Context, _ *gearmesh.Job[int]) (int, error) {
		return 1, do(ctx, "a", func(ctx context.Context) error { cancel(); <-ctx.Done(); return nil })
	}, gearmeshtest.Attempt[int]{Context: parent})
	equal(t, []any{report.Outcome, len(report.Steps)}, []any{gearmeshtest.Failed, 0})
}

func TestStepsWithMistakes(t *testing.T) {
	large := strings.Repeat("x", 150<<10)
	for text, mistake := range map[string]func(context.Context){
		"expected a name":  func(ctx context.Context) { store(ctx, "x\xff", 1) },
		"cannot be stored": func(ctx context.Context) { store(ctx, "x", math.NaN()) },
		"use Call":         func(ctx context.Context) { store(ctx, "x", large+large) },
		"256 KiB together": func(ctx context.Context) { store(ctx, "a", large); store(ctx, "x", large) },
		"365 days":         func(ctx context.Context) { gearmesh.Sleep(ctx, "x", 366*day) },
		"target":           func(ctx context.Context) { gearmesh.WaitSignal(ctx, "x", day, "yes", "no") },
		"unique key":       func(ctx context.Context) { count.Call(ctx, "x", 1, gearmesh.UniqueKey("k")) },
		"index 1":          func(ctx context.Context) { send.Map(ctx, "x", []mail{ada, {}}) },
		"inside the step": func(ctx context.Context) {
			do(ctx, "x-outer", func(ctx context.Context) error { store(ctx, "x", 1); return nil })
		},
	} {
		report := runSteps(t, func(ctx context.Context) error { mistake(ctx); return nil })
		equal(t, []any{report.Code, report.Permanent, strings.Contains(fmt.Sprint(report.Steps), "x")}, []any{"INVALID_STEP", true, false})
		contains(t, report.Err, `step "x`)
		contains(t, report.Err, text)
	}
	contains(t, gearmesh.Sleep(t.Context(), "x", day), "HandleDurable")
}

// testSteps has more goroutines than one call has records, an early signal, a large result of a child, and a retry by hand.
func testSteps(t *testing.T, p place) {
	ctx := t.Context()
	var runs, reservations atomic.Int32
	echo.Handle(p.worker, func(_ context.Context, job *gearmesh.Job[[]byte]) ([]byte, error) { return job.Input, nil })
	fulfil.Handle(p.worker, func(ctx context.Context, _ *gearmesh.Job[int]) (int, error) {
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() { do(ctx, fmt.Sprint(i), func(context.Context) error { runs.Add(1); return nil }) })
		}
		all.Go(func() { gearmesh.Sleep(ctx, "pause", 20*time.Millisecond) })
		all.Wait()
		var extra int
		gearmesh.WaitSignal(ctx, "extra", day, &extra)
		file, _ := echo.Call(ctx, "file", make([]byte, 300_000))
		return len(file) + extra, do(ctx, "reserve", func(ctx context.Context) error {
			if reservations.Add(1) == 1 {
				return soldOut(ctx)
			}
			return nil
		})
	}, gearmesh.HandleDurable())
	ticket := must(fulfil.Submit(ctx, p.client, 0, gearmesh.UniqueKey("k")))
	equal(t, must(fulfil.Signal(ctx, p.client, "k", "extra", 7)), "")
	_, err := p.client.Signal(ctx, ticket.ID, "extra", 8)
	is(t, err, gearmesh.ErrIDReused)
	gearmeshtest.RunWorker(t, p.worker)
	_, err = ticket.Result(ctx)
	contains(t, err, `SOLD_OUT: step "reserve"`)
	is(t, p.client.Retry(ctx, ticket.ID), nil)
	equal(t, must(ticket.Result(ctx)), 300_007)
	equal(t, runs.Load(), 100)
}

func testSharedLimit(t *testing.T, p place) {
	ctx, limit := t.Context(), gearmesh.SharedLimit{Name: "api", Functions: []string{"count", "echo"}, Cost: 100}
	contains(t, p.client.SetSharedLimit(ctx, limit), "SharedLimit.Per")
	limit.Per = day
	is(t, p.client.SetSharedLimit(ctx, limit), nil)
	_, err := echo.Submit(ctx, p.client, nil, gearmesh.Cost(101))
	is(t, err, gearmesh.ErrLimitReached)
	_, err = echo.Submit(ctx, p.client, nil, gearmesh.Cost(-1))
	contains(t, err, "option Cost")
	count.Handle(p.worker, func(_ context.Context, job *gearmesh.Job[int]) (int, error) { job.SetCost(1); return 0, nil })
	gearmeshtest.RunWorker(t, p.worker)
	// Without the correction, the second job would expire.
	for range 2 {
		must(count.Run(ctx, p.client, 0, gearmesh.Cost(90), gearmesh.StartDeadline(time.Now().Add(patient))))
	}
	is(t, p.client.SetSharedLimit(ctx, gearmesh.SharedLimit{Name: "api", Functions: limit.Functions, Running: 1}), nil)
	must(echo.Submit(ctx, p.client, nil, gearmesh.Cost(101)))
}
