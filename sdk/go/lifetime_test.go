package gearmesh_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

func codeOf(err error) string {
	if failed, ok := errors.AsType[*gearmesh.StepError](err); ok {
		return failed.Code
	}
	return ""
}

func receive(message string) part {
	return func(ctx context.Context) error {
		_, err := gearmesh.Receive(ctx, message, 9*day, nil, message)
		return err
	}
}

func TestStepsOfASubscription(t *testing.T) {
	const month = 30 * day
	charges, invoices, refunds := map[string]int{}, []int{}, []int{}
	code := func(hasInvoices bool) func(context.Context, *gearmesh.Job[int]) (int, error) {
		return func(ctx context.Context, job *gearmesh.Job[int]) (int, error) {
			paid := job.Input
			gearmesh.OnCancel(ctx, func(ctx context.Context) error {
				gearmesh.Sleep(ctx, "notice", day)
				return do(ctx, "refund", func(context.Context) error { refunds = append(refunds, paid); return nil })
			})
			for i := range 12 {
				gearmesh.RunStep(ctx, fmt.Sprint("charge-", i), func(_ context.Context, id string) (int, error) { charges[id]++; return 0, nil })
				if paid++; hasInvoices && gearmesh.Patched(ctx, fmt.Sprint("invoices-", i)) {
					do(ctx, fmt.Sprint("invoice-", i), func(context.Context) error { invoices = append(invoices, paid); return nil })
				}
				if err := gearmesh.Sleep(ctx, fmt.Sprint("month-", i), month); err != nil {
					return 0, err
				}
			}
			return 0, fulfil.Restart(ctx, paid)
		}
	}
	report := gearmeshtest.RunSteps(t, fulfil, code(false), gearmeshtest.Attempt[int]{},
		gearmeshtest.Deploy(116*month+day, code(true)), gearmeshtest.Cancel(119*month+day))
	equal(t, []any{report.Cancelled, len(charges), invoices, refunds}, []any{true, 120, []int{118, 119, 120}, []int{120}})
}

func TestStepsTakeEachMessageOnce(t *testing.T) {
	report := gearmeshtest.RunSteps(t, fulfil, func(ctx context.Context, job *gearmesh.Job[int]) (int, error) {
		var digit int
		if name, err := gearmesh.Receive(ctx, "next", 2*day, &digit, "chat"); name == "" {
			return job.Input, err
		}
		return 0, fulfil.Restart(ctx, 10*job.Input+digit)
	}, gearmeshtest.Attempt[int]{}, gearmeshtest.Message("chat", 0, 1), gearmeshtest.Message("chat", 0, 2), gearmeshtest.Message("chat", day, 3))
	equal(t, report.Result, 123)
}

func TestStepsKeepASignalAfterItsTimeoutAndPayForTheEnd(t *testing.T) {
	report := gearmeshtest.RunSteps(t, fulfil, func(ctx context.Context, job *gearmesh.Job[int]) (int, error) {
		if name, err := gearmesh.WaitSignal(ctx, "cancel", day, nil); name != "" || err != nil || job.Input == 3 {
			return job.Input, err
		}
		if err := gearmesh.Sleep(ctx, "charge", 2*day); err != nil {
			return 0, err
		}
		return 0, fulfil.Restart(ctx, job.Input+1)
	}, gearmeshtest.Attempt[int]{}, gearmeshtest.Signal("cancel", 2*day, nil))
	equal(t, report.Result, 1)
	report = runSteps(t, func(ctx context.Context) error { return gearmesh.Sleep(ctx, "nap", day) })
	equal(t, report.Cost, nil)
}

func TestStepsLoseNoMessageToTheLoserOfARace(t *testing.T) {
	var value int
	report := runSteps(t, func(ctx context.Context) error {
		gearmesh.Race(ctx, "race", receive("chat"),
			func(ctx context.Context) error { return gearmesh.Sleep(ctx, "tick", day) })
		gearmesh.Sleep(ctx, "work", 2*day)
		_, err := gearmesh.Receive(ctx, "again", 0, &value, "chat")
		return err
	}, gearmeshtest.Message("chat", 2*day, 7))
	equal(t, []any{report.Err, value}, []any{nil, 7})
}

func TestStepsLeaveAJobWithAnUnknownPatch(t *testing.T) {
	for _, isInterrupted := range []bool{false, true} {
		var starts int
		var charges []string
		report := runSteps(t, func(ctx context.Context) error {
			// The new code runs first, then the old one, and then one without the finished patch.
			starts++
			return gearmesh.Parallel(ctx, func(ctx context.Context) error {
				name := "old"
				if starts > 2 || starts == 1 && gearmesh.Patched(ctx, "bank") {
					name = "new"
				}
				do(ctx, name, func(context.Context) error {
					if isInterrupted && starts == 1 {
						return errors.New("503")
					}
					charges = append(charges, name)
					return nil
				})
				return gearmesh.Sleep(ctx, "pause", day)
			})
		})
		equal(t, []any{report.Result, charges, starts > 2}, []any{1, []string{"new"}, true})
	}
}

func TestStepsOutliveTheRetirementOfTheirPatch(t *testing.T) {
	for _, later := range [][]string{{"mail"}, {"audit", "mail"}, {}} {
		var starts int
		var done []string
		report := runSteps(t, func(ctx context.Context) error {
			names := later
			if starts++; starts == 1 && gearmesh.Patched(ctx, "bank") {
				names = []string{"mail"}
			}
			act := func(ctx context.Context, name string) {
				do(ctx, name, func(context.Context) error { done = append(done, name); return nil })
			}
			for _, name := range slices.Concat([]string{"charge"}, names) {
				act(ctx, name)
			}
			gearmesh.Sleep(ctx, "pause", day)
			act(ctx, "ship")
			return nil
		})
		equal(t, []any{report.Err, starts, done}, []any{nil, 2, slices.Concat([]string{"charge", "mail"}, later[:len(later)/2], []string{"ship"})})
	}
}

func TestStepsKeepTheMessageOfALoserThatHasFinished(t *testing.T) {
	report := gearmeshtest.RunSteps(t, fulfil, func(ctx context.Context, job *gearmesh.Job[int]) (value int, err error) {
		if job.Input == 0 {
			gearmesh.Race(ctx, "race", receive("alarm"), receive("chat"))
			return 0, fulfil.Restart(ctx, 1)
		}
		_, err = gearmesh.Receive(ctx, "again", day, &value, "chat")
		return value, err
	}, gearmeshtest.Attempt[int]{}, gearmeshtest.Message("alarm", day, 1), gearmeshtest.Message("chat", day, 7))
	equal(t, report.Result, 7)
}

func testSendOrStart(t *testing.T, p place) {
	read, isSent := make(chan int, 2), make(chan bool)
	fulfil.Handle(p.worker, func(ctx context.Context, job *gearmesh.Job[int]) (value int, err error) {
		if _, err = gearmesh.Receive(ctx, "next", day, &value, "chat"); err != nil {
			return 0, err
		}
		return 0, do(ctx, "close", func(context.Context) error { read <- job.Input + value; <-isSent; return nil })
	}, gearmesh.HandleDurable())
	gearmeshtest.RunWorker(t, p.worker)
	send := func(input, value int, id string) gearmesh.Disposition {
		return must(fulfil.SendOrStart(t.Context(), p.client, input, "chat", value, id, gearmesh.UniqueKey("ada"))).Disposition
	}
	equal(t, []any{ofNew(send(10, 1, "m1")), <-read}, []any{gearmesh.Created, 11})
	equal(t, []any{send(20, 2, "") != gearmesh.Created, send(10, 1, "m1")}, []any{true, gearmesh.SameID})
	close(isSent)
	equal(t, <-read, 22)
	_, err := fulfil.SendOrStart(t.Context(), p.client, 0, "chat", 3, "")
	contains(t, err, "unique_key: is required")
}

// testLostRace has a message that stops an action, children and another Receive.
func testLostRace(t *testing.T, p place) {
	started := make(chan bool, 9)
	fulfil.Handle(p.worker, func(ctx context.Context, job *gearmesh.Job[int]) (value int, err error) {
		winner, _ := gearmesh.Race(ctx, "race", receive("chat"), func(ctx context.Context) error {
			return do(ctx, "answer", func(ctx context.Context) error { started <- true; <-ctx.Done(); return ctx.Err() })
		}, func(ctx context.Context) error {
			_, err := count.Call(ctx, "child", 1)
			return err
		}, receive("stop"))
		do(ctx, "send", func(ctx context.Context) error { _, err := p.client.Send(ctx, job.ID, "chat", 10, ""); return err })
		gearmesh.Receive(ctx, "again", 0, &value, "chat")
		_, err = gearmesh.WaitSignal(ctx, "end", day, nil)
		return winner + value, err
	}, gearmesh.HandleDurable())
	gearmeshtest.RunWorker(t, p.worker)
	ctx := t.Context()
	ticket := must(fulfil.Submit(ctx, p.client, 0))
	<-started
	for len(must(p.client.Job(ctx, ticket.ID)).Steps) < 3 {
		time.Sleep(10 * time.Millisecond)
	}
	must(p.client.Send(ctx, ticket.ID, "stop", nil, ""))
	equal(t, fmt.Sprint(must(p.client.WaitGroup(ctx, ticket.ID+"/child")).State), "cancelled")
	must(p.client.Signal(ctx, ticket.ID, "end", nil))
	equal(t, []any{must(ticket.Result(ctx)), len(started)}, []any{13, 0})
}

func TestStepsKeepTheWinnerOfARace(t *testing.T) {
	for want, takes := range map[string]time.Duration{"mail-0SOLD_OUT": day, "mail-1": 3 * day} {
		report := runSteps(t, func(ctx context.Context) error {
			winner, err := gearmesh.Race(ctx, "race",
				func(ctx context.Context) error { _, err := count.Call(ctx, "pay", 1); return err },
				func(ctx context.Context) error { return gearmesh.Sleep(ctx, "deadline", 2*day) })
			return gearmesh.Sleep(ctx, fmt.Sprint("mail-", winner, codeOf(err)), 9*day)
		}, gearmeshtest.Child(count, func(int) (int, error) { return 0, soldOut(t.Context()) }), gearmeshtest.ChildDuration(count, takes))
		equal(t, []any{report.Result, report.Steps[2:]}, []any{1, []string{"race", want}})
	}
}

func TestStepsWithTimeouts(t *testing.T) {
	var codes string
	report := runSteps(t, func(ctx context.Context) error {
		slow := do(gearmesh.StepTimeout(ctx, time.Millisecond), "slow", func(ctx context.Context) error { <-ctx.Done(); return nil })
		_, late := count.Call(gearmesh.StepTimeout(ctx, day), "late", 1)
		codes = codeOf(slow) + " " + codeOf(late)
		return nil
	}, gearmeshtest.Child(count, func(int) (int, error) { return 0, nil }), gearmeshtest.ChildDuration(count, 2*day))
	equal(t, []any{codes, report.Elapsed}, []any{"TIMEOUT TIMEOUT", day})
}

// testLongSteps has large values, a signal that stops a loop of actions, a restart, a message and a clean-up.
func testLongSteps(t *testing.T, p place) {
	ctx, large := t.Context(), strings.Repeat("x", 300_000)
	var turns atomic.Int32
	events := make(chan string, 9)
	count.Handle(p.worker, func(_ context.Context, job *gearmesh.Job[int]) (int, error) {
		events <- fmt.Sprint(job.Key, job.Priority, job.Input)
		return 0, nil
	})
	fulfil.Handle(p.worker, func(ctx context.Context, job *gearmesh.Job[int]) (int, error) {
		var text string
		if job.Input > 0 {
			gearmesh.OnCancel(ctx, func(ctx context.Context) error {
				_, err := count.Call(ctx, "report", job.Input+len(text), gearmesh.Inherit(ctx))
				return err
			})
			gearmesh.Receive(ctx, "next", day, &text, "chat")
			do(ctx, "ready", func(context.Context) error { events <- "ready"; return nil })
			return 0, gearmesh.Sleep(ctx, "rest", day)
		}
		text, _ = gearmesh.RunStep(ctx, "large", func(context.Context, string) (string, error) { return large, nil })
		gearmesh.Race(ctx, "race", func(ctx context.Context) error {
			_, err := gearmesh.WaitSignal(ctx, "stop", day, nil)
			return err
		}, func(ctx context.Context) (err error) {
			for i := 0; err == nil; i++ {
				err = do(ctx, fmt.Sprint(i), func(ctx context.Context) (err error) {
					if turns.Add(1) == 9 {
						_, err = p.client.Signal(ctx, job.ID, "stop", nil)
					}
					return err
				})
			}
			return err
		})
		return 0, fulfil.Restart(ctx, len(text))
	}, gearmesh.HandleDurable())
	ticket := must(fulfil.Submit(ctx, p.client, 0, gearmesh.Key("tenant"), gearmesh.Priority(gearmesh.High)))
	must(p.client.Send(ctx, ticket.ID, "chat", large, ""))
	equal(t, len(must(p.client.Job(ctx, ticket.ID)).Steps[0].Value), 300_002)
	gearmeshtest.RunWorker(t, p.worker)
	equal(t, <-events, "ready")
	is(t, p.client.Cancel(ctx, ticket.ID, "enough"), nil)
	_, err := ticket.Result(ctx)
	contains(t, err, "enough")
	equal(t, []any{<-events, turns.Load() >= 9}, []any{"tenant1 600000", true})
}

func testStay(t *testing.T, p place) {
	var runs atomic.Int32
	count.Handle(p.worker, double)
	fulfil.Handle(p.worker, func(ctx context.Context, job *gearmesh.Job[int]) (int, error) {
		runs.Add(1)
		actions := make([]part, 900)
		for i := range actions {
			actions[i] = func(ctx context.Context) error { return store(ctx, fmt.Sprint(i), i) }
		}
		sum, err := 1, gearmesh.Parallel(ctx, actions...)
		if job.Input > 0 {
			var cancel func()
			ctx, cancel = context.WithTimeout(ctx, day)
			defer cancel()
		}
		for i := 0; i < 12 && err == nil; i++ {
			sum, err = count.Call(ctx, fmt.Sprint("call", i), sum)
		}
		return sum, err
	}, gearmesh.HandleDurable())
	gearmesh.RaiseReplayTime(p.worker, 20_000)
	gearmeshtest.RunWorker(t, p.worker)
	replays := func(input int, options ...gearmesh.Option) int32 {
		equal(t, must(fulfil.Run(t.Context(), p.client, input, options...)), 4096)
		return runs.Swap(0) - 1
	}
	equal(t, []int32{replays(0), replays(1), replays(0, gearmesh.RunTimeout(day))}, []int32{0, 12, 12})
}
