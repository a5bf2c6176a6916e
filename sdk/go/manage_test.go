package gearmesh_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
)

func testManage(t *testing.T, p place) {
	ctx := t.Context()
	list := func(filter gearmesh.JobFilter) (ids []string) {
		for job, err := range p.client.Jobs(ctx, filter) {
			ids = append(ids, must(job, err).ID)
		}
		return ids
	}
	must(p.client.SubmitMany(ctx, slices.Repeat([]*gearmesh.Submission{count.Submission(1)}, 150)...))
	id := must(send.Submit(ctx, p.client, ada, gearmesh.Key("acme"))).ID
	equal(t, len(list(gearmesh.JobFilter{Function: "count"})), 150)
	equal(t, list(gearmesh.JobFilter{Key: "acme"}), []string{id})
	equal(t, must(send.Input(ctx, p.client, id)), ada)
	_, err := echo.Input(ctx, p.client, id)
	is(t, err, gearmesh.ErrInvalidField)
	large := make([]byte, 300_000)
	equal(t, must(echo.Input(ctx, p.client, must(echo.Submit(ctx, p.client, large)).ID)), large)
	is(t, p.client.Delete(ctx, id), gearmesh.ErrWrongState)
	cancelled := gearmesh.JobFilter{States: []gearmesh.State{gearmesh.Cancelled}}
	for _, change := range []func(context.Context, string) error{p.client.Retry, p.client.Delete} {
		is(t, p.client.Cancel(ctx, id, ""), nil)
		equal(t, list(cancelled), []string{id})
		is(t, change(ctx, id), nil)
		equal(t, list(cancelled), nil)
	}
	is(t, p.client.Retry(ctx, id), gearmesh.ErrNotFound)
}

type insertCounter int

func (n *insertCounter) Exec(context.Context, string, ...any) (int, error) {
	*n++
	return 1, nil
}

// testRowChecks compares SubmitTx with a node, for each pair of options at and beyond the limits.
func testRowChecks(t *testing.T, p place) {
	type policy = gearmesh.RetryPolicy
	type rule = gearmesh.UniqueRule
	options := []gearmesh.Option{
		gearmesh.AtMostOnce(), gearmesh.Key("\n"), gearmesh.Metadata("", "x"), gearmesh.Traceparent("x"),
		gearmesh.After(gearmesh.OnEnd, "x"), gearmesh.AfterGroup(gearmesh.OnEnd, "g"), gearmesh.Debounce("k", time.Second, time.Minute),
		gearmesh.Retry(policy{Multiplier: math.NaN()}), gearmesh.Retry(policy{MaxBackoff: time.Second}),
		gearmesh.Unique(rule{Key: "k", WindowFromEnd: true}), gearmesh.Unique(rule{Key: "k", Replace: true, Window: time.Hour}),
	}
	for over := range 2 {
		year, text := time.Duration(365+over)*24*time.Hour, func(n int) string { return strings.Repeat("x", n+over) }
		options = append(options,
			gearmesh.Key(text(255)), gearmesh.UniqueKey(text(1024)), gearmesh.Metadata("m", text(8191)), gearmesh.Attempts(10_000+over),
			gearmesh.Delay(10*year), gearmesh.RunTimeout(year), gearmesh.Retention(year), gearmesh.Throttle("k", year),
			gearmesh.Retry(policy{InitialBackoff: year}), gearmesh.Retry(policy{Jitter: float64(1 + over)}),
			gearmesh.At(time.Date(9999+over, 1, 1, 0, 0, 0, 0, time.UTC)))
	}
	for i, first := range options {
		var jobs []*gearmesh.Submission
		for _, second := range options {
			jobs = append(jobs, count.Submission(1, first, second))
		}
		results, _ := p.client.SubmitMany(t.Context(), jobs...)
		for j, second := range options {
			var inserts insertCounter
			err := count.SubmitTx(t.Context(), p.client, gearmesh.Pgx(&inserts), 1, first, second)
			if invalid := errors.Is(results[j].Err, gearmesh.ErrInvalidField); invalid != (err != nil) || invalid != (inserts == 0) {
				t.Fatalf("options %d and %d: the node returns %v, SubmitTx %v", i, j, results[j].Err, err)
			}
		}
	}
}
