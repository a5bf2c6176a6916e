package gearmesh_test

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

type (
	numbers = []*gearmesh.BatchJob[int]
	results = []gearmesh.BatchResult[int]
	number  = gearmeshtest.Attempt[int]
)

func halve(ctx context.Context, jobs numbers) (results, error) {
	out := make(results, len(jobs))
	for i, job := range jobs {
		if out[i].Value = job.Input / 2; job.Input%2 == 1 {
			out[i].Err = gearmesh.Permanent(errors.New("odd"))
		}
		job.Logf("one of %d", len(jobs))
		if err := job.SaveCheckpoint(ctx, job.Input); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func TestEachJobOfABatchHasItsOwnReport(t *testing.T) {
	reports := gearmeshtest.RunBatch(t, count, halve, number{Input: 4}, number{Input: 5})
	equal(t, reports[0].Result, 2)
	equal(t, reports[0].Log, "one of 2\n")
	equal(t, reports[1].Permanent, true)
	var saved int
	reports[0].Checkpoint(&saved)
	equal(t, saved, 4)
}

func TestAFailureOfAWholeBatchIsFinalOnlyForASingleJob(t *testing.T) {
	for code, fail := range map[string]func() error{
		"REFUSED": func() error { return &gearmesh.Failure{Code: "REFUSED", Permanent: true} },
		"PANIC":   func() error { runtime.Goexit(); return nil },
	} {
		handler := func(context.Context, numbers) (results, error) { return make(results, 2), fail() }
		for _, report := range gearmeshtest.RunBatch(t, count, handler, number{}, number{}) {
			equal(t, []any{report.Code, report.Permanent}, []any{code, false})
		}
		equal(t, gearmeshtest.RunBatch(t, count, handler, number{})[0].Permanent, code == "REFUSED")
	}
}

func TestTheContextOfABatchEndsWithItsLastJob(t *testing.T) {
	first, cancelFirst := context.WithCancelCause(t.Context())
	second, cancelSecond := context.WithCancelCause(t.Context())
	last := errors.New("last")
	reports := gearmeshtest.RunBatch(t, count, func(ctx context.Context, jobs numbers) (results, error) {
		cancelFirst(errors.New("first"))
		select {
		case <-ctx.Done():
		case <-time.After(50 * time.Millisecond):
		}
		cancelSecond(last)
		<-ctx.Done()
		return nil, context.Cause(ctx)
	}, number{Context: first}, number{Context: second})
	is(t, reports[0].Err, last)
}

func TestMiddlewareWithALockDoesNotBlockItsBatch(t *testing.T) {
	var lock sync.Mutex
	locked := []gearmesh.HandlerMiddleware{func(next gearmesh.HandlerFunc) gearmesh.HandlerFunc {
		return func(ctx context.Context, job *gearmesh.Assignment) error {
			lock.Lock()
			defer lock.Unlock()
			return next(ctx, job)
		}
	}}
	for _, report := range gearmeshtest.RunBatch(t, count, halve, number{Middleware: locked}, number{Middleware: locked}) {
		equal(t, report.Log, "one of 1\n")
	}
}

func TestHandleBatchNamesAnInvalidOption(t *testing.T) {
	worker := gearmesh.NewWorker(gearmeshtest.NewRecorder(t).Client, gearmesh.WorkerConfig{})
	panics := func(want string, batch gearmesh.Batch, options ...gearmesh.HandleOption) {
		defer func() { contains(t, recover(), want) }()
		count.HandleBatch(worker, halve, batch, options...)
	}
	panics("Batch.Size: expected 1 to 10000, not 0", gearmesh.Batch{})
	panics("Batch.Wait", gearmesh.Batch{Size: 2, Wait: -1})
	panics("HandleDurable", gearmesh.Batch{Size: 2}, gearmesh.HandleDurable())
	count.HandleBatch(worker, halve, gearmesh.Batch{Size: 2})
	panics("already has a handler", gearmesh.Batch{Size: 2})
}
