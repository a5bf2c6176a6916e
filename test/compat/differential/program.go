// This program is built with each Go SDK. `program work SEED` handles the cases until its standard input ends. `program run SEED`
// submits them, and prints what has arrived in the form of Observed in compare.ts.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math"
	"math/big"
	"math/rand"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
)

type cache struct{ hits int }

type page struct {
	cache
	Labels map[string]string
	Secret string `json:"-"`
}

type meeting struct {
	time.Time
	Room string
}

type nested[T any] struct {
	Other any
	Inner map[int][]T
}

var (
	client   *gearmesh.Client
	worker   *gearmesh.Worker
	random   *rand.Rand
	cases    = map[string]func() *string{}
	attempts = gearmesh.Retry(gearmesh.RetryPolicy{Attempts: 2, InitialBackoff: time.Millisecond})
)

func declareCases() {
	n := random.Intn(1_000_000) + 1
	text, at := fmt.Sprintf("<%c%d>é", 0x400+n%200, n), time.Unix(int64(n), 5).UTC()
	value("JSON", map[string]any{text: []any{n, float64(n) / 7, nil, true}})
	value("integer", random.Uint64())
	value("bytes", []byte(text))
	value("nil", (*page)(nil))
	value("set", map[string]struct{}{text: {}})
	value("own method", []any{at, netip.IPv6Loopback(), big.NewInt(int64(n)), json.RawMessage(`{}`)})
	value("nullable", sql.NullTime{Time: at, Valid: true})
	value("cut text", text[:len(text)-1])
	value("embedded cache", page{cache{n}, map[string]string{}, text})
	value("hidden content", cache{n})
	value("hidden content", map[string]any{"cause": errors.New(text)})
	value("hidden content", meeting{at, text})
	value("big.Int by value", struct{ Sum big.Int }{*big.NewInt(int64(n))})
	value("NaN", math.NaN())
	add("64-bit integer in an interface", any(int64(1<<60+2*n+1)), false, func(_ context.Context, job *gearmesh.Job[any]) (string, error) {
		return fmt.Sprintf("%T", job.Input), nil
	})

	failure := errors.New(text)
	for kind, err := range map[string]error{
		"error":                  failure,
		"wrapped Permanent":      fmt.Errorf("send: %w", gearmesh.Permanent(failure)),
		"Permanent of nil":       gearmesh.Permanent(nil),
		"RetryAfter":             gearmesh.RetryAfter(time.Millisecond, failure),
		"RetryAfter of nil":      gearmesh.RetryAfter(time.Millisecond, nil),
		"Snooze":                 gearmesh.Snooze(0),
		"Snooze joins Permanent": errors.Join(gearmesh.Snooze(0), gearmesh.Permanent(failure)),
	} {
		add(kind, 0, true, func(_ context.Context, job *gearmesh.Job[int]) ([]int, error) {
			if job.Attempt+job.Snoozes == 1 {
				return nil, err
			}
			return []int{job.Attempt, job.Snoozes}, nil
		})
	}
}

// value sends a value alone, and nested beside an unrelated field.
func value[T any](kind string, v T) {
	uses(kind, v)
	uses(kind, nested[T]{[]any{nil, struct{}{}, "\ufffd"}[random.Intn(3)], map[int][]T{random.Int(): {v, v}}})
}

func uses[T any](kind string, v T) {
	name := fmt.Sprint(kind, " #", len(cases))
	add("input: "+name, v, false, func(_ context.Context, job *gearmesh.Job[T]) (string, error) {
		return job.Payload.ContentType + string(job.Payload.Data) + show(job.Input), nil
	})
	add("result: "+name, 0, false, func(context.Context, *gearmesh.Job[int]) (T, error) { return v, nil })
	add("checkpoint: "+name, 0, false, func(ctx context.Context, job *gearmesh.Job[int]) (string, error) {
		var loaded T
		if job.Snoozes > 0 {
			_, err := job.LoadCheckpoint(&loaded)
			return show(loaded), err
		}
		if err := job.SaveCheckpoint(ctx, v); err != nil {
			return "", err
		}
		return "", gearmesh.Snooze(0)
	})
}

// add declares a case. Unless it mayFail, a failed job counts as a rejection.
func add[In, Out any](name string, input In, mayFail bool, handler func(context.Context, *gearmesh.Job[In]) (Out, error)) {
	f := gearmesh.Function[In, Out](name, attempts)
	f.Handle(worker, handler)
	cases[name] = func() *string {
		out, err := f.Run(context.Background(), client, input)
		if failed, ok := errors.AsType[*gearmesh.JobError](err); ok && mayFail {
			return &failed.Code
		}
		if err != nil {
			return nil
		}
		return new(show(out))
	}
}

func show[T any](v T) string { return string(must(json.Marshal(&v))) }

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func main() {
	random = rand.New(rand.NewSource(must(strconv.ParseInt(os.Args[2], 10, 64))))
	client = must(gearmesh.Connect(gearmesh.Config{Timeout: 10 * time.Minute}))
	worker = gearmesh.NewWorker(client, gearmesh.WorkerConfig{Concurrency: 100, Logger: slog.New(slog.DiscardHandler)})
	declareCases()
	if os.Args[1] == "work" {
		ctx, stop := context.WithCancel(context.Background())
		go func() {
			defer stop()
			io.Copy(io.Discard, os.Stdin)
		}()
		must(0, worker.Run(ctx))
		return
	}
	var running sync.WaitGroup
	observed := map[string]**string{}
	for name, run := range cases {
		arrived := new(*string)
		observed[name] = arrived
		running.Go(func() { *arrived = run() })
	}
	running.Wait()
	fmt.Println(show(observed))
}
