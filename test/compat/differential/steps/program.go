// Runs the programs of steps.test.ts. The arguments are the functions.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
)

type program struct {
	Kind string   `json:"kind"`
	Name string   `json:"name"`
	A    *program `json:"a"`
	B    *program `json:"b"`
}

func (p *program) run(ctx context.Context, job *gearmesh.Job[program]) error {
	note := func(effect string) { fmt.Println(job.ID, effect, p.Name) }
	a := func(ctx context.Context) error { return p.A.run(ctx, job) }
	b := func(ctx context.Context) error { return p.B.run(ctx, job) }
	switch p.Kind {
	case "act", "flaky", "refuse":
		_, err := gearmesh.RunStep(ctx, p.Name, func(context.Context, string) (int, error) {
			if p.Kind == "refuse" {
				return 0, gearmesh.Permanent(errors.New("refused"))
			}
			if p.Kind == "flaky" && job.Attempt == 1 {
				return 0, errors.New("503")
			}
			note("inside")
			return 0, nil
		})
		return err
	case "sleep":
		return gearmesh.Sleep(ctx, p.Name, 30*time.Millisecond)
	case "note":
		note("outside")
		return nil
	case "all", "late":
		return gearmesh.Parallel(ctx, a, b)
	}
	err := a(ctx)
	switch _, isFinal := errors.AsType[*gearmesh.StepError](err); {
	case p.Kind == "then" && err == nil:
		return b(ctx)
	case p.Kind == "finally":
		note("outside finally")
		return cmp.Or(b(ctx), err)
	case p.Kind != "then" && isFinal:
		note("outside catch")
		if later := b(ctx); later != nil || p.Kind == "catch" {
			return later
		}
	}
	return err
}

func main() {
	ctx, stop := context.WithCancel(context.Background())
	client, err := gearmesh.Connect(gearmesh.Config{})
	if err != nil {
		log.Fatal(err)
	}
	worker := gearmesh.NewWorker(client, gearmesh.WorkerConfig{Concurrency: 4, Logger: slog.New(slog.DiscardHandler)})
	for _, name := range os.Args[1:] {
		gearmesh.Function[program, int](name).Handle(worker, func(ctx context.Context, job *gearmesh.Job[program]) (int, error) {
			return 0, job.Input.run(ctx, job)
		}, gearmesh.HandleDurable())
	}
	go func() {
		io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	fmt.Println("ready")
	worker.Run(ctx)
}
