// The driver of the Go SDK. Driver in drivers.ts describes its input and output.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
)

const unitBytes, lanes = 10_000, 64

type Order struct {
	Order int    `json:"order"`
	To    string `json:"to"`
}

type (
	scene    = func(units int) int
	orderJob = *gearmesh.Job[Order]
	countJob = *gearmesh.Job[int]
)

var (
	ctx    = context.Background()
	order  = Order{17, "ada@example.com"}
	client = must(gearmesh.Connect(gearmesh.Config{}))
	worker = gearmesh.NewWorker(client, gearmesh.WorkerConfig{Concurrency: lanes, Logger: slog.New(slog.DiscardHandler)})
	// Counts the jobs that handlers have yet to run.
	left sync.WaitGroup
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// each makes the calls, width at a time, and returns the sum of their results.
func each(count, width int, call func(index int) int) int {
	var next, sum atomic.Int64
	var all sync.WaitGroup
	for range min(count, width) {
		all.Go(func() {
			for i := int(next.Add(1)); i <= count; i = int(next.Add(1)) {
				sum.Add(int64(call(i)))
			}
		})
	}
	all.Wait()
	return int(sum.Load())
}

func idle(name string) *gearmesh.Definition[Order, int] {
	return gearmesh.Function[Order, int]("go-" + name)
}

func handled[In, Out any](name string, handler func(context.Context, *gearmesh.Job[In]) (Out, error), options ...gearmesh.HandleOption) *gearmesh.Definition[In, Out] {
	function := gearmesh.Function[In, Out]("go-" + name)
	function.Handle(worker, handler, options...)
	return function
}

// cycles returns a scene that submits jobs, passes each id to after, and waits until work has succeeded for all.
func cycles(name string, option func(int) []gearmesh.Option, after func(id string), work func(context.Context, orderJob) error, options ...gearmesh.HandleOption) scene {
	function := handled(name, func(ctx context.Context, job orderJob) (int, error) {
		err := work(ctx, job)
		if err == nil {
			left.Done()
		}
		return 1, err
	}, options...)
	return func(n int) int {
		left.Add(n)
		defer left.Wait()
		return each(n, lanes, func(i int) int { after(must(function.Submit(ctx, client, order, option(i)...)).ID); return 1 })
	}
}

func noOptions(int) []gearmesh.Option { return nil }

func withOptions(name string, option func(int) []gearmesh.Option) scene {
	return cycles(name, option, func(string) {}, func(context.Context, orderJob) error { return nil })
}

func withWork(name string, work func(context.Context, orderJob) error, options ...gearmesh.HandleOption) scene {
	return cycles(name, noOptions, func(string) {}, work, options...)
}

// oneJob returns a scene whose only job gets the number of units, and returns the number that it has done.
func oneJob(name string, work func(context.Context, int) (int, error)) scene {
	function := handled(name, func(ctx context.Context, job countJob) (int, error) { return work(ctx, job.Input) }, gearmesh.HandleDurable())
	return func(n int) int { return must(function.Run(ctx, client, n)) }
}

// inTurn makes the calls until one fails, and returns the sum of their results.
func inTurn(count int, call func(name string) (int, error)) (sum int, err error) {
	for i, one := 0, 0; i < count && err == nil; i++ {
		one, err = call(fmt.Sprint("s", i))
		sum += one
	}
	return sum, err
}

func steps(ctx context.Context, count int) (int, error) {
	return inTurn(count, func(name string) (int, error) {
		return gearmesh.RunStep(ctx, name, func(context.Context, string) (int, error) { return 1, nil })
	})
}

func submitAll(function *gearmesh.Definition[Order, int], count int, options ...gearmesh.Option) int {
	jobs := make([]*gearmesh.Submission, count)
	for i := range jobs {
		jobs[i] = function.Submission(order, options...)
	}
	return len(must(client.SubmitMany(ctx, jobs...)))
}

func scenes() map[string]scene {
	type options = []gearmesh.Option
	one := func(context.Context, orderJob) (int, error) { return 1, nil }
	run, serial, member, child := handled("run", one), handled("serial", one), handled("group", one), handled("child", one)
	data := handled("data", func(ctx context.Context, job countJob) (int, error) {
		return inTurn(job.Input, func(string) (int, error) { return 1, job.SendData(ctx, []byte("token ")) })
	})
	payload := handled("payload", func(_ context.Context, job *gearmesh.Job[[]byte]) (int, error) { return len(job.Input), nil })
	result := handled("result", func(_ context.Context, job countJob) ([]byte, error) { return make([]byte, job.Input), nil })
	records := handled("json", func(_ context.Context, job *gearmesh.Job[[]Order]) (int, error) { return len(job.Input), nil })
	submit := func(name string) string { return must(idle(name).Submit(ctx, client, order)).ID }
	var metadata options
	for _, name := range "abcde" {
		metadata = append(metadata, gearmesh.Metadata(string(name), "shop"))
	}
	return map[string]scene{
		"plain":    withOptions("plain", noOptions),
		"key":      withOptions("key", func(i int) options { return options{gearmesh.Key(fmt.Sprint("k", i))} }),
		"unique":   withOptions("unique", func(int) options { return options{gearmesh.UniqueKey(rand.Text())} }),
		"delay":    withOptions("delay", func(int) options { return options{gearmesh.Delay(time.Millisecond)} }),
		"metadata": withOptions("metadata", func(int) options { return metadata }),
		"retry": withWork("retry", func(_ context.Context, job orderJob) error {
			if job.Attempt == 1 {
				return gearmesh.RetryAfter(time.Millisecond, errors.New("no route"))
			}
			return nil
		}),
		"log": withWork("log", func(_ context.Context, job orderJob) error {
			for i := range 10 {
				job.Logf("line %d", i)
			}
			return nil
		}),
		"progress": withWork("progress", func(_ context.Context, job orderJob) error {
			for i := range int64(10) {
				job.Progress(i, 10, "")
			}
			return nil
		}),
		"checkpoint": withWork("checkpoint", func(ctx context.Context, job orderJob) error { return job.SaveCheckpoint(ctx, 1) }),
		"steps":      withWork("steps", func(ctx context.Context, _ orderJob) error { _, err := steps(ctx, 5); return err }, gearmesh.HandleDurable()),
		"signal": cycles("signal", noOptions, func(id string) { must(client.Signal(ctx, id, "go", 1)) }, func(ctx context.Context, _ orderJob) error {
			_, err := gearmesh.WaitSignal(ctx, "go", time.Hour, new(int))
			return err
		}, gearmesh.HandleDurable()),
		"run":    func(n int) int { return each(n, lanes, func(int) int { return must(run.Run(ctx, client, order)) }) },
		"serial": func(n int) int { return each(n, 1, func(int) int { return must(serial.Run(ctx, client, order)) }) },
		"group": func(n int) int {
			id := must(client.CreateGroup(ctx, gearmesh.GroupConfig{})).ID
			members := submitAll(member, n, gearmesh.InGroup(id))
			must(client.CloseGroup(ctx, id))
			must(client.WaitGroup(ctx, id))
			return members
		},
		"submit": func(n int) int { return each(n, 1, func(int) int { submit("submit"); return 1 }) },
		"batch":  func(n int) int { return submitAll(idle("batch"), n) },
		"cancel": func(n int) int {
			return each(n, lanes, func(int) int { check(client.Cancel(ctx, submit("cancel"), "")); return 1 })
		},
		"list": func(int) (count int) {
			for _, err := range client.Jobs(ctx, gearmesh.JobFilter{Function: "go-list", States: []gearmesh.State{gearmesh.Queued}}) {
				check(err)
				count++
			}
			return count
		},
		"get": func(n int) int {
			id := submit("get")
			return each(n, lanes, func(int) int { must(client.Job(ctx, id)); return 1 })
		},
		"schedules": func(n int) int {
			set := gearmesh.ScheduleSet{Name: "go"}
			for i := range n {
				set.Schedules = append(set.Schedules, gearmesh.Schedule{Name: fmt.Sprint("s", i), Job: idle("schedules").Submission(order), Cron: fmt.Sprint(i%60, " 3 1 1 *")})
			}
			must(client.ApplySchedules(ctx, set))
			return len(must(client.ApplySchedules(ctx, gearmesh.ScheduleSet{Name: "go", AllowEmpty: true})).Removed)
		},
		"data": func(n int) (bytes int) {
			must(data.Run(ctx, client, n, gearmesh.OnEvent(func(event gearmesh.Event) { bytes += len(event.Data) })))
			return bytes / 6
		},
		"journal": oneJob("journal", steps),
		"calls": oneJob("calls", func(ctx context.Context, n int) (int, error) {
			return inTurn(n, func(name string) (int, error) { return child.Call(ctx, name, order) })
		}),
		"map": oneJob("map", func(ctx context.Context, n int) (int, error) {
			results, err := child.Map(ctx, "all", slices.Repeat([]Order{order}, n))
			return len(results), err
		}),
		"payload": func(n int) int { return must(payload.Run(ctx, client, make([]byte, n*unitBytes))) / unitBytes },
		"result":  func(n int) int { return len(must(result.Run(ctx, client, n*unitBytes))) / unitBytes },
		"json":    func(n int) int { return must(records.Run(ctx, client, slices.Repeat([]Order{order}, 250*n))) / 250 },
	}
}

func main() {
	all := scenes()
	go func() { log.Fatal(worker.Run(ctx)) }()
	fmt.Println(strings.Join(slices.Collect(maps.Keys(all)), " "))
	for {
		var feature string
		var units int
		if _, err := fmt.Scanln(&feature, &units); err != nil {
			return
		}
		fmt.Println(all[feature](units))
	}
}
