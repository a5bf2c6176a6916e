// A print shop: the functions and options that release 0.4.0 adds to the Go SDK. Later versions compile and run it as it stands.
// GEARMESH_TEST_PROGRAM names the program gearmesh.
package prints

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	gm "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

var (
	Count = gm.Function[string, int]("count").With(func(text string) gm.Option { return gm.Cost(len(text)) })
	Order = gm.Function[[]string, string]("order")
	_     = []error{&gm.SnoozeError{PauseLimit: true}, &gm.Failure{PauseLimit: true}}
	_     = gm.OnEach
)

const ordered = "gild SOLD_OUT 5 [1 2] yes ada"

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func expect(t *testing.T, want string, got ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		t.Errorf("got %q, want %q", text, want)
	}
}

func count(_ context.Context, job *gm.Job[string]) (int, error) {
	job.SetCost(2)
	if job.IsLastAttempt() {
		return -1, nil
	}
	return len(job.Input), nil
}

func order(ctx context.Context, job *gm.Job[[]string]) (string, error) {
	_, err := gm.RunStep(ctx, "gild", func(context.Context, string) (int, error) {
		return 0, &gm.Failure{Code: "SOLD_OUT", Permanent: true}
	})
	failed, ok := errors.AsType[*gm.StepError](err)
	if !ok {
		return "", err
	}
	var cover int
	var pages []int
	if err := gm.Parallel(ctx,
		func(ctx context.Context) (err error) { cover, err = Count.Call(ctx, "cover", "title"); return },
		func(ctx context.Context) (err error) { pages, err = Count.Map(ctx, "pages", job.Input); return },
		func(ctx context.Context) error { return gm.Sleep(ctx, "dry", time.Millisecond) },
	); err != nil {
		return "", err
	}
	var by string
	signal, err := gm.WaitSignal(ctx, "proof", time.Hour, &by, "yes", "no")
	return fmt.Sprintf("%s %s %d %v %s %s", failed.Step, failed.Code, cover, pages, signal, by), err
}

// tables records the table of each INSERT.
type tables []string

func (names *tables) ExecContext(_ context.Context, text string, _ ...any) (sql.Result, error) {
	*names = append(*names, strings.Fields(text)[2])
	return nil, nil
}

func (names *tables) Exec(ctx context.Context, text string, values ...any) (sql.Result, error) {
	return names.ExecContext(ctx, text, values...)
}

func TestWithCluster(t *testing.T) {
	client := gearmeshtest.StartNode(t).Client
	worker := gm.NewWorker(client, gm.WorkerConfig{})
	Count.Handle(worker, count)
	Order.Handle(worker, order, gm.HandleDurable())
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error)
	go func() { stopped <- worker.Run(ctx) }()
	defer func() { stop(); check(<-stopped) }()

	ticket := must(Order.Submit(ctx, client, []string{"a", "bb"}, gm.UniqueKey("o")))
	must(Order.Signal(ctx, client, "o", "note", nil))
	expect(t, "true", len(must(client.Job(ctx, ticket.ID)).Steps) > 0)
	must(client.Signal(ctx, ticket.ID, "yes", "ada"))
	expect(t, ordered, must(ticket.Result(ctx)))

	check(client.SetSharedLimit(ctx, gm.SharedLimit{
		Name: "press", Functions: []string{"count"}, Running: -1, Starts: 9, Cost: 50, Per: time.Hour, DefaultCost: 3,
	}))
	expect(t, "50", must(client.SharedLimits(ctx))[0].Cost)
	check(client.DeleteSharedLimit(ctx, "press"))

	once := must(Count.Submit(ctx, client, "once", gm.AtMostOnce(), gm.Delay(time.Hour), gm.Key("k")))
	check(client.Cancel(ctx, once.ID, "by mistake"))
	for job, err := range client.Jobs(ctx, gm.JobFilter{Function: "count", States: []gm.State{gm.Cancelled}, Key: "k"}) {
		check(err)
		expect(t, "true once", job.AtMostOnce, must(Count.Input(ctx, client, job.ID)))
		check(client.Retry(ctx, job.ID))
	}
	expect(t, "-1", must(once.Result(ctx)))
	check(client.Delete(ctx, once.ID))

	group := must(client.CreateGroup(ctx, gm.GroupConfig{Keep: true}))
	ship := must(Count.Submit(ctx, client, "ship", gm.InGroup(group.ID), gm.Delay(time.Hour)))
	refund := must(Count.Submit(ctx, client, "refund", gm.InGroup(group.ID), gm.After(gm.OnUndo, ship.ID)))
	must(client.CancelGroupAndCleanUp(ctx, group.ID))
	for _, err := range client.WatchGroup(ctx, group.ID) {
		check(err)
	}
	expect(t, "6", must(refund.Result(ctx)))

	var inserted tables
	var tx gm.Tx = gm.Pgx(&inserted)
	tx.Table = "shop.outbox"
	check(Count.SubmitTx(ctx, client, gm.SQL(&inserted), "x"))
	check(tx.CloseGroup(ctx, "g"))
	expect(t, "[gearmesh_outbox shop.outbox]", inserted)
}

func TestWithoutCluster(t *testing.T) {
	report := gearmeshtest.RunSteps(t, Order, order, gearmeshtest.Attempt[[]string]{Input: []string{"a", "bb"}},
		gearmeshtest.Signal("yes", time.Minute, "ada"),
		gearmeshtest.Child(Count, func(text string) (int, error) { return len(text), nil }))
	expect(t, ordered+" 1m0s", report.Result, report.Elapsed)

	recorder := gearmeshtest.NewRecorder(t)
	must(Order.Signal(t.Context(), recorder.Client, "o", "yes", 7))
	var sent gearmeshtest.SentSignal = recorder.Signals()[0]
	expect(t, "order o yes 7", sent.Function, sent.UniqueKey, sent.Name, sent.Value)
}
