package gearmesh_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

func TestALossFailsAJobOnlyWithStrictValues(t *testing.T) {
	t.Parallel()
	endpoints := []string{gearmeshtest.StartNode(t).Endpoint}
	lossy := struct{ Cause any }{errors.New("e")}
	for name, strict := range map[string]bool{"lenient": false, "strict": true} {
		client := connect(t, gearmesh.Config{Endpoints: endpoints, StrictValues: strict})
		log := must(os.Create(filepath.Join(t.TempDir(), "log")))
		t.Cleanup(func() { log.Close() })
		worker := gearmesh.NewWorker(client, gearmesh.WorkerConfig{Logger: slog.New(slog.NewTextHandler(log, nil))})
		f := gearmesh.Function[string, any](name)
		f.Handle(worker, func(ctx context.Context, job *gearmesh.Job[string]) (any, error) {
			switch job.Input {
			case "result":
				return lossy, nil
			case "checkpoint":
				return nil, job.SaveCheckpoint(ctx, lossy)
			case "step":
				return gearmesh.RunStep(ctx, job.ID, func(context.Context, string) (any, error) { return lossy, nil })
			}
			return nil, nil
		}, gearmesh.HandleDurable())
		gearmeshtest.RunWorker(t, worker)
		for range 2 {
			for input, problem := range map[string]string{"result": "Cause: ", "checkpoint": "Cause: ", "step": "Cause: ", "\xff": "UTF-8"} {
				if _, err := f.Run(t.Context(), client, input); strict {
					contains(t, err, problem)
				} else {
					equal(t, err, nil)
				}
			}
		}
		if !strict {
			equal(t, strings.Count(string(must(os.ReadFile(log.Name()))), `loss="Cause: `), 3)
		}
	}
}

func TestFloatNumbers(t *testing.T) {
	t.Parallel()
	client := connect(t, gearmesh.Config{Endpoints: []string{gearmeshtest.StartNode(t).Endpoint}, FloatNumbers: true})
	worker, f := gearmesh.NewWorker(client, gearmesh.WorkerConfig{Logger: logger(t)}), gearmesh.Function[any, any]("f")
	f.Handle(worker, func(_ context.Context, job *gearmesh.Job[any]) (any, error) {
		return int64(job.Input.(float64)) + 1, nil
	})
	gearmeshtest.RunWorker(t, worker)
	equal(t, must(f.Run(t.Context(), client, int64(1<<60+1))), any(float64(1<<60)))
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
