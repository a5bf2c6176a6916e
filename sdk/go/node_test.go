package gearmesh_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

// patient is the time limit of calls. Only a broken test reaches it.
const patient = 2 * time.Minute

// place is a namespace of the shared node, with a client and a worker that has not been started.
type place struct {
	client *gearmesh.Client
	worker *gearmesh.Worker
	config gearmesh.Config
}

// TestNode runs the tests that share one node. Its small limit for messages also tests that the SDK learns that limit.
func TestNode(t *testing.T) {
	node := gearmeshtest.StartNode(t, "--limits-payload-bytes-max", "100000", "--workers-ack-timeout-ms", "120000")
	for name, test := range map[string]func(*testing.T, place){
		"manage":      testManage,
		"steps":       testSteps,
		"long-steps":  testLongSteps,
		"stay":        testStay,
		"lost-race":   testLostRace,
		"send-start":  testSendOrStart,
		"limit":       testSharedLimit,
		"rows":        testRowChecks,
		"options":     testOptions,
		"events":      testEvents,
		"failures":    testFailures,
		"checkpoints": testCheckpoints,
		"cancel":      testCancel,
		"many":        testMany,
		"atomic":      testAtomic,
		"concurrent":  testConcurrent,
		"slots":       testSlots,
		"large":       testLarge,
		"unique":      testUnique,
		"groups":      testGroups,
		"schedules":   testSchedules,
		"stop":        testStop,
		"rejection":   testRejectedFunctions,
		"abandon":     testAbandon,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := gearmesh.Config{Endpoints: []string{node.Endpoint}, Namespace: name, Timeout: patient}
			client := connect(t, config)
			test(t, place{client, gearmesh.NewWorker(client, gearmesh.WorkerConfig{Concurrency: 16, Logger: logger(t)}), config})
		})
	}
	t.Run("drain", func(t *testing.T) {
		t.Parallel()
		worker := gearmesh.NewWorker(node.Client, gearmesh.WorkerConfig{Logger: logger(t)})
		count.Handle(worker, func(_ context.Context, job *gearmesh.Job[int]) (int, error) {
			if job.Attempt < 3 {
				return 0, gearmesh.RetryAfter(time.Hour, errors.New("later"))
			}
			return job.Attempt, nil
		})
		gearmeshtest.RunWorker(t, worker)
		ticket := must(count.Submit(t.Context(), node.Client, 0, gearmesh.Delay(24*time.Hour)))
		node.Drain(t)
		equal(t, must(node.Client.Job(t.Context(), ticket.ID)).State, gearmesh.Succeeded)
	})
}

// ofNew hides that the client has repeated the submission of a new job, which it does if a busy node is silent for too long.
func ofNew(d gearmesh.Disposition) gearmesh.Disposition {
	if d == gearmesh.SameID {
		return gearmesh.Created
	}
	return d
}

func double(_ context.Context, job *gearmesh.Job[int]) (int, error) { return 2 * job.Input, nil }

func testOptions(t *testing.T, p place) {
	ctx, due := t.Context(), time.Now().Add(time.Hour).Truncate(time.Second).UTC()
	ticket := must(send.Submit(ctx, p.client, ada, gearmesh.At(due), gearmesh.Key("acme"), gearmesh.Priority(gearmesh.High),
		gearmesh.Metadata("a", "é"), gearmesh.Retry(gearmesh.RetryPolicy{InitialBackoff: 2 * time.Hour, Jitter: -1})))
	job := must(p.client.Job(ctx, ticket.ID))
	equal(t, []any{ofNew(ticket.Disposition), job.State, job.DueAt, job.Key, job.Priority, job.Metadata["a"], job.MaxAttempts},
		[]any{gearmesh.Created, gearmesh.Scheduled, due, "acme", gearmesh.High, "é", 36})

	_, err := send.Submit(ctx, p.client, ada, gearmesh.ID(ticket.ID))
	is(t, err, gearmesh.ErrIDReused)
	_, err = send.Run(ctx, p.client, ada, gearmesh.StartDeadline(time.Now().Add(time.Millisecond)))
	equal(t, as[*gearmesh.JobError](t, err).State, gearmesh.Expired)
	_, err = send.Submit(ctx, p.client, ada, gearmesh.Attempts(1e6))
	contains(t, as[*gearmesh.Error](t, err).Fields, "max_attempts")
	equal(t, as[*gearmesh.Error](t, err).OutcomeUnknown, false)
	_, err = send.Ticket(p.client, "01ARYZ6S41TSV4RRFFQ69G5FAV").Result(ctx)
	is(t, err, gearmesh.ErrNotFound)
}

func testEvents(t *testing.T, p place) {
	const chunks = 600
	seen, ended := make(chan struct{}), make(chan struct{})
	count.Handle(p.worker, func(ctx context.Context, job *gearmesh.Job[int]) (int, error) {
		defer close(ended)
		job.Progress(1, 2, "half")
		<-seen
		for i := range chunks {
			must(0, job.SendData(ctx, []byte(strconv.Itoa(i))))
		}
		return 7, nil
	})
	gearmeshtest.RunWorker(t, p.worker)
	var kinds []gearmesh.EventKind
	var id string
	last, once := -1, sync.OnceFunc(func() { close(seen) })
	result := must(count.Run(t.Context(), p.client, 0, gearmesh.OnEvent(func(event gearmesh.Event) {
		kinds, id = append(kinds, event.Kind), event.JobID
		if event.Progress.Message == "half" {
			// The caller falls behind.
			once()
			<-ended
		}
		if event.Kind == gearmesh.EventData {
			number := must(strconv.Atoi(string(event.Data)))
			equal(t, number == last+1 || number > last && slices.Contains(kinds, gearmesh.EventDataGap), true)
			last = number
		}
	})))
	equal(t, []any{result, kinds[0], kinds[len(kinds)-1]}, []any{7, gearmesh.EventAccepted, gearmesh.EventEnded})
	equal(t, last == chunks-1 || slices.Contains(kinds, gearmesh.EventDataGap), true)
	for event, err := range p.client.Watch(t.Context(), id) {
		equal(t, must(event, err).State, gearmesh.Succeeded)
		break
	}
}

func explode() { panic("no café \xff") }

func testFailures(t *testing.T, p place) {
	send.Handle(p.worker, func(_ context.Context, job *gearmesh.Job[mail]) (string, error) {
		job.Logf("attempt %d", job.Attempt)
		explode()
		return "", nil
	})
	count.Handle(p.worker, func(ctx context.Context, _ *gearmesh.Job[int]) (int, error) {
		<-ctx.Done()
		return 0, ctx.Err()
	}, gearmesh.HandleTimeout(50*time.Millisecond))
	gearmeshtest.RunWorker(t, p.worker)
	ctx := t.Context()
	_, err := send.Run(ctx, p.client, ada, gearmesh.Retry(gearmesh.RetryPolicy{Attempts: 2, InitialBackoff: time.Millisecond}))
	job := must(p.client.Job(ctx, as[*gearmesh.JobError](t, err).JobID))
	equal(t, []any{job.Attempt, job.Log, job.Err.Code, job.Err.Message}, []any{2, "attempt 2\n", "PANIC", "panic: no café \uFFFD"})
	contains(t, job.Err.Stack, "_test.explode\n")

	_, err = gearmesh.Function[map[string]string, string]("send").Run(ctx, p.client, map[string]string{"to": "nobody"})
	contains(t, err, "INVALID_INPUT: send: input: to: expected an address")
	_, err = count.Run(ctx, p.client, 0, gearmesh.Attempts(1))
	equal(t, as[*gearmesh.JobError](t, err).Code, "TIMEOUT")
}

func testCheckpoints(t *testing.T, p place) {
	count.Handle(p.worker, func(ctx context.Context, job *gearmesh.Job[int]) (int, error) {
		var step int
		if must(job.LoadCheckpoint(&step)); step == 2 {
			return 100*step + 10*job.Snoozes + job.Attempt, nil
		}
		must(0, job.SaveCheckpoint(ctx, step+1))
		return 0, gearmesh.Snooze(time.Millisecond)
	})
	gearmeshtest.RunWorker(t, p.worker)
	equal(t, must(count.Run(t.Context(), p.client, 0)), 221)
}

func testCancel(t *testing.T, p place) {
	causes := make(chan error, 1)
	count.Handle(p.worker, func(ctx context.Context, job *gearmesh.Job[int]) (int, error) {
		must(0, p.client.Cancel(context.WithoutCancel(ctx), job.ID, "not needed"))
		<-ctx.Done()
		causes <- context.Cause(ctx)
		return 0, ctx.Err()
	})
	gearmeshtest.RunWorker(t, p.worker)
	_, err := count.Run(t.Context(), p.client, 0)
	equal(t, as[*gearmesh.JobError](t, err).State, gearmesh.Cancelled)
	equal(t, as[*gearmesh.CancelledError](t, <-causes).Reason, "not needed")
}

func testMany(t *testing.T, p place) {
	const total = 1200
	var jobs []*gearmesh.Submission
	for i := range total {
		jobs = append(jobs, echo.Submission([]byte(strconv.Itoa(i))))
	}
	jobs[3] = echo.Submission(append([]byte("3"), bytes.Repeat([]byte(" "), 150_000)...))
	jobs = append(jobs, echo.Submission(nil, gearmesh.Attempts(1e6)), send.Submission(mail{}))
	results, err := p.client.SubmitMany(t.Context(), jobs...)
	contains(t, err, "2 of 1202 submissions")
	is(t, results[total].Err, gearmesh.ErrInvalidField)

	var seen [total]atomic.Bool
	var left sync.WaitGroup
	left.Add(total)
	echo.Handle(p.worker, func(_ context.Context, job *gearmesh.Job[[]byte]) ([]byte, error) {
		if i := must(strconv.Atoi(string(bytes.TrimSpace(job.Input)))); !seen[i].Swap(true) {
			left.Done()
		}
		return nil, nil
	})
	gearmeshtest.RunWorker(t, p.worker)
	left.Wait()
	accepted := func(i int) time.Time { return must(p.client.Job(t.Context(), results[i].ID)).CreatedAt }
	equal(t, accepted(3).After(accepted(4)), false)
}

func testAtomic(t *testing.T, p place) {
	ctx, first := t.Context(), count.Submission(1, gearmesh.UniqueKey("first"))
	for _, bad := range []*gearmesh.Submission{
		count.Submission(2, gearmesh.Attempts(1e6)), send.Submission(mail{}), count.Submission(2, gearmesh.InGroup("missing")),
	} {
		results, err := p.client.SubmitAll(ctx, first, bad)
		equal(t, []bool{err != nil, results[0].Err != nil, results[1].Err != nil}, []bool{true, true, true})
	}
	results := must(p.client.SubmitAll(ctx, first, echo.Submission(make([]byte, 150_000))))
	equal(t, ofNew(results[0].Disposition), gearmesh.Created)
}

// testConcurrent has more waiting callers than a connection has streams.
func testConcurrent(t *testing.T, p place) {
	ctx := t.Context()
	gate := must(p.client.CreateGroup(ctx, gearmesh.GroupConfig{}))
	ticket := must(count.Submit(ctx, p.client, 21, gearmesh.AfterGroup(gearmesh.OnEnd, gate.ID)))
	var callers, watching sync.WaitGroup
	for i := range 1100 {
		watching.Add(1)
		callers.Go(func() {
			for event, err := range p.client.Watch(ctx, ticket.ID) {
				if must(event, err).Kind == gearmesh.EventAccepted {
					watching.Done()
				}
			}
		})
		if i%5 == 0 {
			callers.Go(func() {
				if got := must(count.Run(ctx, p.client, i)); got != 2*i {
					t.Errorf("%d: %d", i, got)
				}
			})
		}
	}
	watching.Wait()
	count.Handle(p.worker, double)
	gearmeshtest.RunWorker(t, p.worker)
	must(p.client.CloseGroup(ctx, gate.ID))
	callers.Wait()
	equal(t, must(ticket.Result(ctx)), 42)
}

// testSlots needs all jobs of one frame to run at the same time.
func testSlots(t *testing.T, p place) {
	var arrived sync.WaitGroup
	arrived.Add(16)
	count.Handle(p.worker, func(context.Context, *gearmesh.Job[int]) (int, error) {
		arrived.Done()
		arrived.Wait()
		return 1, nil
	})
	results := must(p.client.SubmitMany(t.Context(), slices.Repeat([]*gearmesh.Submission{count.Submission(0)}, 16)...))
	gearmeshtest.RunWorker(t, p.worker)
	for _, result := range results {
		equal(t, must(count.Ticket(p.client, result.ID).Result(t.Context())), 1)
	}
}

func testLarge(t *testing.T, p place) {
	echo.Handle(p.worker, func(ctx context.Context, job *gearmesh.Job[[]byte]) ([]byte, error) {
		inputs, err := echo.Results(ctx, job.Assignment)
		return slices.Concat(append(inputs, job.Input)...), err
	})
	gearmeshtest.RunWorker(t, p.worker)
	data := make([]byte, 5<<20)
	rand.NewChaCha8([32]byte{}).Read(data)
	first := must(echo.Submit(t.Context(), p.client, data[:150_000]))
	equal(t, bytes.Equal(must(echo.Run(t.Context(), p.client, data[150_000:], gearmesh.After(gearmesh.OnSuccess, first.ID))), data), true)
	_, err := echo.Submit(t.Context(), p.client, nil, gearmesh.Metadata("large", string(bytes.Repeat([]byte("a"), 5<<20))))
	is(t, err, gearmesh.ErrPayloadTooLarge)
}

func testUnique(t *testing.T, p place) {
	for want, options := range map[gearmesh.Disposition][]gearmesh.Option{
		gearmesh.Replaced:  {gearmesh.Debounce("a", time.Hour, 2*time.Hour)},
		gearmesh.Coalesced: {gearmesh.UniqueKey("b"), gearmesh.Throttle("c", time.Hour), gearmesh.IdempotencyKey("d")},
	} {
		for _, option := range options {
			first, second := must(count.Submit(t.Context(), p.client, 1, option)), must(count.Submit(t.Context(), p.client, 2, option))
			equal(t, []any{ofNew(first.Disposition), second.Disposition, second.ID}, []any{gearmesh.Created, want, first.ID})
		}
	}
}

func testGroups(t *testing.T, p place) {
	ctx, merge := t.Context(), gearmesh.Function[struct{}, []int]("merge")
	count.Handle(p.worker, double)
	merge.Handle(p.worker, func(ctx context.Context, job *gearmesh.Job[struct{}]) ([]int, error) {
		return count.Results(ctx, job.Assignment)
	})
	gearmeshtest.RunWorker(t, p.worker)
	group := must(p.client.CreateGroup(ctx, gearmesh.GroupConfig{Keep: true}))
	merged := must(merge.Submit(ctx, p.client, struct{}{}, gearmesh.AfterGroup(gearmesh.OnSuccess, group.ID)))
	sorry := must(merge.Submit(ctx, p.client, struct{}{}, gearmesh.AfterGroup(gearmesh.OnFailure, group.ID)))
	for i := range 3 {
		must(count.Submit(ctx, p.client, i, gearmesh.InGroup(group.ID)))
	}
	must(p.client.CloseGroup(ctx, group.ID))
	equal(t, *must(p.client.WaitGroup(ctx, group.ID)), gearmesh.GroupInfo{ID: group.ID, State: gearmesh.GroupSucceeded, Jobs: 3, Succeeded: 3})
	equal(t, must(merged.Result(ctx)), []int{0, 2, 4})
	_, err := sorry.Result(ctx)
	equal(t, as[*gearmesh.JobError](t, err).Code, "NOT_NEEDED")
	equal(t, must(p.client.CancelGroup(ctx, must(p.client.CreateGroup(ctx, gearmesh.GroupConfig{})).ID)).State, gearmesh.GroupCancelled)

	each := must(p.client.CreateGroup(ctx, gearmesh.GroupConfig{Keep: true}))
	must(count.Submit(ctx, p.client, 0, gearmesh.InGroup(each.ID), gearmesh.After(gearmesh.OnEach, merged.ID)))
	must(p.client.CloseGroup(ctx, each.ID))
	equal(t, must(merge.Run(ctx, p.client, struct{}{}, gearmesh.AfterGroup(gearmesh.OnSuccess, each.ID))), []int{0, 4, 8})

	order := must(p.client.CreateGroup(ctx, gearmesh.GroupConfig{}))
	late := must(count.Submit(ctx, p.client, 1, gearmesh.InGroup(order.ID), gearmesh.Delay(time.Hour)))
	undo := must(count.Submit(ctx, p.client, 2, gearmesh.InGroup(order.ID), gearmesh.After(gearmesh.OnUndo, late.ID)))
	must(p.client.CancelGroup(ctx, order.ID))
	equal(t, must(undo.Result(ctx)), 4)

	stopped := must(p.client.CreateGroup(ctx, gearmesh.GroupConfig{}))
	late = must(count.Submit(ctx, p.client, 1, gearmesh.InGroup(stopped.ID), gearmesh.Delay(time.Hour)))
	must(count.Submit(ctx, p.client, 2, gearmesh.InGroup(stopped.ID), gearmesh.After(gearmesh.OnUndo, late.ID), gearmesh.Delay(time.Hour)))
	equal(t, must(p.client.CancelGroupAndCleanUp(ctx, stopped.ID)).State, gearmesh.GroupClosed)
	must(p.client.CancelGroupWithoutCleanUp(ctx, stopped.ID))
	equal(t, must(p.client.WaitGroup(ctx, stopped.ID)).State, gearmesh.GroupCancelled)
}

func testSchedules(t *testing.T, p place) {
	jobs := make(chan *gearmesh.Job[int], 1000)
	count.Handle(p.worker, func(_ context.Context, job *gearmesh.Job[int]) (int, error) { jobs <- job; return 0, nil })
	gearmeshtest.RunWorker(t, p.worker)
	apply := func(set gearmesh.ScheduleSet) string {
		set.Name = "shop"
		changes, err := p.client.ApplySchedules(t.Context(), set)
		return fmt.Sprint(changes, err)
	}
	often := gearmesh.Schedule{Name: "often", Every: time.Second, Job: count.Submission(5), SkipOverlap: true}
	nightly := gearmesh.Schedule{Name: "nightly", Cron: "30 2 * * *", TimeZone: "Europe/Berlin", CatchUp: -1, Job: send.Submission(ada)}
	equal(t, apply(gearmesh.ScheduleSet{Schedules: []gearmesh.Schedule{often, nightly}}), "&{[often nightly] [] [] []} <nil>")
	job := <-jobs
	equal(t, []any{job.Input, job.ScheduleID == "", job.NominalAt.IsZero()}, []any{5, false, false})
	nightly.Paused = true
	for _, dryRun := range []bool{true, false} {
		equal(t, apply(gearmesh.ScheduleSet{Schedules: []gearmesh.Schedule{nightly}, DryRun: dryRun}), "&{[] [nightly] [often] []} <nil>")
	}
	contains(t, apply(gearmesh.ScheduleSet{}), "INVALID_FIELD")
	often.ReplaceOverlap = true
	contains(t, apply(gearmesh.ScheduleSet{Schedules: []gearmesh.Schedule{often}}), "only one of")
	often.SkipOverlap = false
	equal(t, apply(gearmesh.ScheduleSet{Schedules: []gearmesh.Schedule{often}, DryRun: true}), "&{[often] [] [nightly] []} <nil>")
	nightly.Job = send.Submission(mail{})
	contains(t, apply(gearmesh.ScheduleSet{Schedules: []gearmesh.Schedule{nightly}}), `schedule "nightly": input: to`)
}

func testStop(t *testing.T, p place) {
	type key struct{}
	ctx, stop := context.WithCancel(context.WithValue(t.Context(), key{}, "value"))
	causes := make(chan []any, 1)
	hurried := gearmesh.NewWorker(p.client, gearmesh.WorkerConfig{StopTimeout: -1, Logger: logger(t)})
	count.Handle(hurried, func(ctx context.Context, _ *gearmesh.Job[int]) (int, error) {
		stop()
		<-ctx.Done()
		causes <- []any{context.Cause(ctx), ctx.Value(key{})}
		return 0, ctx.Err()
	})
	ticket := must(count.Submit(ctx, p.client, 0))
	is(t, hurried.Run(ctx), nil)
	equal(t, <-causes, []any{gearmesh.ErrStopping, "value"})
	contains(t, hurried.Run(ctx), "already been started")

	count.Handle(p.worker, func(context.Context, *gearmesh.Job[int]) (int, error) { return 1, nil })
	ended := make(chan error)
	go func() { ended <- p.worker.Run(t.Context()) }()
	equal(t, must(ticket.Result(t.Context())), 1)
	p.client.Close()
	is(t, <-ended, gearmesh.ErrClosed)
	_, err := count.Submit(t.Context(), p.client, 0)
	is(t, err, gearmesh.ErrClosed)
}

func testRejectedFunctions(t *testing.T, p place) {
	invalid := gearmesh.Function[int, int]("a\nb")
	rejected := gearmesh.NewWorker(p.client, gearmesh.WorkerConfig{Logger: logger(t)})
	contains(t, rejected.Run(t.Context()), "no functions")
	invalid.Handle(rejected, double)
	is(t, rejected.Run(t.Context()), gearmesh.ErrInvalidField)

	count.Handle(p.worker, double)
	gearmeshtest.RunWorker(t, p.worker)
	must(count.Run(t.Context(), p.client, 1))
	later := gearmesh.Function[int, int]("later")
	later.Handle(p.worker, double)
	invalid.Handle(p.worker, double)
	equal(t, must(later.Run(t.Context(), p.client, 2)), 4)
}

func testAbandon(t *testing.T, p place) {
	ctx, cancel := context.WithCancel(t.Context())
	_, err := count.Run(ctx, p.client, 4, gearmesh.OnEvent(func(gearmesh.Event) { cancel() }))
	is(t, err, context.Canceled)
	count.Handle(p.worker, double)
	gearmeshtest.RunWorker(t, p.worker)
	equal(t, must(count.Ticket(p.client, as[*gearmesh.Error](t, err).JobID).Result(t.Context())), 8)
	equal(t, must(count.Run(t.Context(), p.client, 5, gearmesh.Retention(0))), 10)
}

func TestAnEndpointThatNeverAnswersIsNamed(t *testing.T) {
	t.Parallel()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	client := connect(t, gearmesh.Config{Endpoints: []string{listener.Addr().String()}, Timeout: 100 * time.Millisecond})
	for {
		_, err := count.Submit(t.Context(), client, 0)
		is(t, err, context.DeadlineExceeded)
		equal(t, as[*gearmesh.Error](t, err).OutcomeUnknown, false)
		if bytes.Contains([]byte(err.Error()), []byte(listener.Addr().String())) {
			return
		}
	}
}
