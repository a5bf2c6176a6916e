package gearmesh_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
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
	equal(t, []any{report.Code, report.Steps}, []any{"SOLD_OUT", []string{"a1", "b", "a2"}})
}

func TestStepsThatFailBesideAWaitRunOnce(t *testing.T) {
	runs := 0
	report := runSteps(t, func(ctx context.Context) error {
		return do(ctx, "charge", func(context.Context) error {
			runs++
			var other sync.WaitGroup
			other.Go(func() { gearmesh.Sleep(ctx, "pause", day) })
			other.Wait()
			return soldOut(ctx)
		})
	})
	equal(t, []any{report.Code, runs}, []any{"SOLD_OUT", 1})
}

func TestStepsThatFailBesideARetryRunOnce(t *testing.T) {
	runs := 0
	report := runSteps(t, func(ctx context.Context) error {
		failed := make(chan struct{})
		return gearmesh.Parallel(ctx, func(ctx context.Context) error {
			defer close(failed)
			return do(ctx, "a", func(ctx context.Context) error { runs++; return soldOut(ctx) })
		}, func(ctx context.Context) error {
			return do(ctx, "b", func(context.Context) error { <-failed; return errors.New("down") })
		})
	})
	equal(t, []any{report.Code, runs}, []any{"SOLD_OUT", 1})
}

func TestStepsContinueAfterASignalOfAnotherType(t *testing.T) {
	report := runSteps(t, func(ctx context.Context) error {
		_, err := gearmesh.WaitSignal(ctx, "ok", day, new(bool))
		if failed, ok := errors.AsType[*gearmesh.StepError](err); ok {
			return gearmesh.Sleep(ctx, failed.Code, day)
		}
		return err
	}, gearmeshtest.Signal("ok", 0, "?"))
	equal(t, []any{report.Result, report.Steps}, []any{1, []string{"ok", "INVALID_SIGNAL"}})
}

func TestStepsWithOtherInputsInAReplay(t *testing.T) {
	for later, want := range map[[4]int]string{{3, 1, 2, 1}: "[-3 -1 -2 -1]", {6, 7, 8, 9}: "[]STEP_CHANGED", {1, 1, 2, 9}: "[]STEP_CHANGED"} {
		var results []int
		inputs := []int{1, 1, 2, 3}
		report := runSteps(t, func(ctx context.Context) (err error) {
			results, err = count.Map(ctx, "all", inputs)
			inputs = later[:]
			return err
		}, gearmeshtest.Child(count, func(n int) (int, error) { return -n, nil }))
		equal(t, fmt.Sprint(results)+report.Code, want)
	}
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
	large := strings.Repeat("x", 600<<10)
	for text, mistake := range map[string]func(context.Context){
		"expected a name":  func(ctx context.Context) { store(ctx, "x\xff", 1) },
		"cannot be stored": func(ctx context.Context) { store(ctx, "x", math.NaN()) },
		"use Call":         func(ctx context.Context) { store(ctx, "x", large+large) },
		"limits.journal-steps-max": func(ctx context.Context) {
			for i := range 1000 {
				store(ctx, fmt.Sprint(i), i)
			}
			do(ctx, "x", func(context.Context) error { t.Error("the action has run"); return nil })
		},
		"365 days":   func(ctx context.Context) { gearmesh.Sleep(ctx, "x", 366*day) },
		"target":     func(ctx context.Context) { gearmesh.WaitSignal(ctx, "x", day, "yes", "no") },
		"unique key": func(ctx context.Context) { count.Call(ctx, "x", 1, gearmesh.UniqueKey("k")) },
		"index 1":    func(ctx context.Context) { send.Map(ctx, "x", []mail{ada, {}}) },
		"a step that waits": func(ctx context.Context) {
			do(ctx, "x", func(context.Context) error { return gearmesh.Sleep(ctx, "a", day) })
		},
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
	contains(t, gearmeshtest.RunHandler(t, fulfil, func(ctx context.Context, _ *gearmesh.Job[int]) (int, error) {
		gearmesh.Sleep(ctx, "x", day)
		return 1, nil
	}, gearmeshtest.Attempt[int]{}).Err, "HandleDurable")
}

// testSteps has more goroutines than one call has records, an early signal, a large result of a child, and a retry by hand.
func testSteps(t *testing.T, p place) {
	ctx := t.Context()
	var starts, runs, reservations atomic.Int32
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
		inputs := [][]byte{make([]byte, 299_999), {0}}
		if starts.Add(1)%2 == 0 {
			slices.Reverse(inputs)
		}
		files, err := echo.Map(ctx, "files", inputs)
		if err != nil || len(files[0]) != len(inputs[0]) {
			return 0, err
		}
		return len(files[0]) + len(files[1]) + extra, do(ctx, "reserve", func(ctx context.Context) error {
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
	info := must(p.client.Job(ctx, ticket.ID))
	signal := gearmesh.StepInfo{Kind: "signal", Name: "extra", Value: []byte("7"), StartedAt: info.Steps[0].StartedAt}
	equal(t, info.Steps, []gearmesh.StepInfo{signal})
	gearmeshtest.RunWorker(t, p.worker)
	_, err = ticket.Result(ctx)
	contains(t, err, `SOLD_OUT: step "reserve"`)
	is(t, p.client.Retry(ctx, ticket.ID), nil)
	equal(t, must(ticket.Result(ctx)), 300_007)
	equal(t, runs.Load(), 100)
}

func testSharedLimit(t *testing.T, p place) {
	ctx, limit := t.Context(), gearmesh.SharedLimit{Name: "api", Functions: []string{"count", "echo"}, Cost: 100}
	contains(t, p.client.SetSharedLimit(ctx, limit), "per")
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
	is(t, p.client.SetSharedLimit(ctx, gearmesh.SharedLimit{Name: "api", Running: 1}), nil)
	limit.Running, limit.DefaultCost = 1, 1
	equal(t, must(p.client.SharedLimits(ctx)), []gearmesh.SharedLimit{limit})
	is(t, p.client.SetSharedLimit(ctx, gearmesh.SharedLimit{Name: "api", Cost: -1}), nil)
	must(echo.Submit(ctx, p.client, nil, gearmesh.Cost(101)))
	is(t, p.client.DeleteSharedLimit(ctx, "api"), nil)
	equal(t, must(p.client.SharedLimits(ctx)), nil)
}
