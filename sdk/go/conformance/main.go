// Command conformance is the adapter of this SDK for the suite in test/conformance, whose README describes its protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
)

type command struct {
	Do          string
	Ref         int
	Function    string
	Payload     []byte
	Key         string
	Debounce    string
	Input       person
	Functions   []string
	Concurrency int
	StopMs      int `json:"stop_ms"`
	Token       uint64
	How         string
	Wrap        string
	AtMostOnce  bool `json:"at_most_once"`
	Done, Total int64
	Text        string
	Value       []byte
	Result      []byte
	Message     string
	Ms          int
	PauseKey    bool `json:"pause_key"`
	PauseLimit  bool `json:"pause_limit"`
	Cost, Count int
	ID, Name    string
	Batch       batching
}

type event map[string]any

type person struct {
	Name    string `json:"name"`
	Numbers []int  `json:"numbers"`
}

type greeting struct {
	Text     string `json:"text"`
	Sum      any    `json:"sum"`
	Language string `json:"language"`
}

var (
	greet   = gearmesh.Function[person, greeting]("greet")
	connect = sync.OnceValues(func() (*gearmesh.Client, error) {
		config := gearmesh.Config{Middleware: []gearmesh.SubmitMiddleware{seal}}
		if endpoint := os.Getenv("ADAPTER_ENDPOINT"); endpoint != "" {
			config.Endpoints = []string{endpoint}
		}
		return gearmesh.Connect(config)
	})
	// drifts counts the steps with Drift.
	drifts atomic.Int64
	// steps holds a channel of instructions for each running handler, by its lease token.
	steps    sync.Map
	printing sync.Mutex
)

func seal(next gearmesh.SubmitFunc) gearmesh.SubmitFunc {
	return func(ctx context.Context, jobs []*gearmesh.Submission) ([]gearmesh.SubmitResult, error) {
		for _, job := range jobs {
			if job.Function == "sealed" {
				job.Payload.Data = []byte("sealed")
			}
		}
		return next(ctx, jobs)
	}
}

func swallow(next gearmesh.HandlerFunc) gearmesh.HandlerFunc {
	return func(ctx context.Context, job *gearmesh.Assignment) error {
		if err := next(ctx, job); job.Function != "guarded" && job.Function != "durable" {
			return err
		}
		return nil
	}
}

func emit(e event) {
	printing.Lock()
	defer printing.Unlock()
	json.NewEncoder(os.Stdout).Encode(e)
}

func emitError(ref int, err error) {
	reason, unknown, id := "", false, ""
	if failed, ok := errors.AsType[*gearmesh.JobError](err); ok {
		reason = failed.Code
	} else if rejected, ok := errors.AsType[*gearmesh.Error](err); ok {
		reason, unknown, id = string(rejected.Reason), rejected.OutcomeUnknown, rejected.JobID
	}
	emit(event{"is": "error", "ref": ref, "reason": reason, "message": err.Error(), "unknown": unknown, "id": id})
}

func main() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var worker *gearmesh.Worker
	emit(event{"is": "ready"})
	for input := json.NewDecoder(os.Stdin); ; {
		var c command
		if input.Decode(&c) != nil {
			os.Exit(0)
		}
		client, err := connect()
		switch {
		case err != nil:
			emitError(c.Ref, err)
		case c.Do == "work":
			stopTimeout := max(1, time.Duration(c.StopMs)*time.Millisecond)
			worker = gearmesh.NewWorker(client, gearmesh.WorkerConfig{Concurrency: c.Concurrency, StopTimeout: stopTimeout, Middleware: []gearmesh.HandlerMiddleware{swallow}})
			for _, name := range c.Functions {
				if name == batched.Name() {
					offerBatches(worker, c.Batch)
				} else {
					offer(worker, name)
				}
			}
			go func() {
				if err := worker.Run(ctx); err != nil {
					emitError(0, err)
				} else {
					emit(event{"is": "stopped"})
				}
			}()
		case c.Do == "offer":
			offer(worker, c.Function)
		case c.Do == "stuck":
			emit(event{"is": "done", "ref": c.Ref, "output": worker.Stuck()})
		case c.Do == "stop":
			stop()
		case c.Do == "step":
			if instructions, ok := steps.Load(c.Token); ok {
				instructions.(chan command) <- c
			}
		default:
			go func() {
				if field, value, err := call(client, c); err != nil {
					emitError(c.Ref, err)
				} else {
					emit(event{"is": "done", "ref": c.Ref, field: value})
				}
			}()
		}
	}
}

func call(client *gearmesh.Client, c command) (field string, value any, err error) {
	ctx, function := context.Background(), raw(c.Function)
	if timeout, invalid := time.ParseDuration(os.Getenv("ADAPTER_TIMEOUT_MS") + "ms"); invalid == nil {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	switch c.Do {
	case "run":
		result, err := function.Run(ctx, client, c.Payload)
		return "result", result, err
	case "batch":
		_, err := client.SubmitMany(ctx, slices.Repeat([]*gearmesh.Submission{function.Submission(nil)}, c.Count)...)
		return "id", "", err
	case "list":
		count := 0
		for _, err = range client.Jobs(ctx, gearmesh.JobFilter{Function: c.Function, Key: c.Key}) {
			count++
		}
		return "output", count, err
	case "lossy":
		type money struct {
			Currency string
			cents    int
		}
		_, err := gearmesh.Function[money, int](c.Function).Submit(ctx, client, money{"EUR", 500})
		return "id", "", err
	case "signal":
		_, err := client.Signal(ctx, c.ID, c.Name, c.Text)
		return "id", c.ID, err
	case "call":
		output, err := greet.Run(ctx, client, c.Input)
		return "output", output, err
	}
	options := []gearmesh.Option{gearmesh.Key(c.Key)}
	if c.AtMostOnce {
		options = append(options, gearmesh.AtMostOnce())
	}
	if c.Cost != 0 {
		options = append(options, gearmesh.Cost(c.Cost))
	}
	if c.Debounce != "" {
		options = append(options, gearmesh.Debounce(c.Debounce, time.Second, 0))
	}
	ticket, err := function.Submit(ctx, client, c.Payload, options...)
	if err != nil {
		return "", nil, err
	}
	return "id", ticket.ID, nil
}

var alert = gearmesh.Function[gearmesh.FailedJob, gearmesh.FailedJob]("alert")

func raw(name string) *gearmesh.Definition[[]byte, []byte] {
	switch name {
	case "watched":
		// With must keep the handler.
		return gearmesh.Function[[]byte, []byte](name).OnFailure(alert).With(func([]byte) gearmesh.Option { return nil })
	case "once":
		return gearmesh.Function[[]byte, []byte](name, gearmesh.AtMostOnce())
	case "defined":
		retry := gearmesh.Retry(gearmesh.RetryPolicy{Attempts: 3, InitialBackoff: 10 * time.Millisecond, MaxBackoff: 20 * time.Millisecond})
		return gearmesh.Function[[]byte, []byte](name, retry, gearmesh.RunTimeout(10*time.Minute), gearmesh.Retention(time.Hour),
			gearmesh.Priority(gearmesh.Low)).With(func([]byte) gearmesh.Option { return gearmesh.UniqueKey("u") })
	}
	return gearmesh.Function[[]byte, []byte](name)
}

func offer(worker *gearmesh.Worker, name string) {
	if name == "durable" {
		gearmesh.Function[[]planned, []any](name).Handle(worker, follow, gearmesh.HandleDurable())
		return
	}
	if name == alert.Name() {
		alert.Handle(worker, func(_ context.Context, job *gearmesh.Job[gearmesh.FailedJob]) (gearmesh.FailedJob, error) {
			return job.Input, nil
		})
		return
	}
	if name != greet.Name() {
		raw(name).Handle(worker, obey)
		return
	}
	greet.Handle(worker, func(_ context.Context, job *gearmesh.Job[person]) (greeting, error) {
		sum := 0
		for _, number := range job.Input.Numbers {
			sum += number
		}
		out := greeting{Text: "Hello " + job.Input.Name, Sum: sum, Language: "go"}
		if job.Input.Name == "unencodable" {
			out.Sum = math.NaN()
		}
		return out, nil
	})
}

// obey executes the instructions for one job.
func obey(ctx context.Context, job *gearmesh.Job[[]byte]) ([]byte, error) {
	if path := job.Metadata["block"]; path != "" {
		if _, err := os.ReadFile(path); err != nil {
			return nil, err
		}
	}
	instructions := make(chan command, 10_000)
	steps.Store(job.LeaseToken, instructions)
	defer steps.Delete(job.LeaseToken)
	var checkpoint []byte
	if _, err := job.LoadCheckpoint(&checkpoint); err != nil {
		return nil, err
	}
	emit(event{
		"is": "job", "token": job.LeaseToken, "id": job.ID, "function": job.Function, "attempt": job.Attempt, "payload": job.Input,
		"key": job.Key, "metadata": job.Metadata, "schedule_id": job.ScheduleID, "nominal_ms": max(0, job.NominalAt.UnixMilli()),
		"checkpoint": checkpoint,
	})
	if job.Function == "unaware" {
		ctx = context.Background()
	}
	for ended := ctx.Done(); ; {
		select {
		case <-ended:
			ended = nil
			emit(event{"is": "aborted", "token": job.LeaseToken, "why": why(context.Cause(ctx))})
		case c := <-instructions:
			delay := time.Duration(c.Ms) * time.Millisecond
			switch c.How {
			case "progress":
				job.Progress(c.Done, c.Total, "")
			case "cost":
				job.SetCost(c.Cost)
			case "log":
				job.Logf("%s", c.Text)
			case "checkpoint":
				err := job.SaveCheckpoint(context.WithoutCancel(ctx), c.Value)
				emit(event{"is": "saved", "token": job.LeaseToken, "ok": err == nil})
			case "return":
				return c.Result, nil
			case "throw":
				return nil, errors.New(c.Message)
			case "panic":
				panic(c.Message)
			case "permanent":
				return nil, c.wrapped(gearmesh.Permanent(errors.New(c.Message)))
			case "retry":
				return nil, c.wrapped(&gearmesh.Failure{Err: errors.New("later"), RetryAfter: delay, PauseKey: c.PauseKey, PauseLimit: c.PauseLimit})
			case "snooze":
				return nil, c.wrapped(&gearmesh.SnoozeError{Delay: delay, PauseLimit: c.PauseLimit})
			case "exit":
				runtime.Goexit()
			}
		}
	}
}

func (c command) wrapped(err error) error {
	switch c.Wrap {
	case "cause":
		return fmt.Errorf("wrapper: %w", err)
	case "group":
		return errors.Join(err)
	}
	return err
}

func why(cause error) string {
	switch cause {
	case gearmesh.ErrLeaseLost:
		return "lease-lost"
	case gearmesh.ErrStopping:
		return "stopping"
	case context.DeadlineExceeded:
		return "timeout"
	}
	if _, ok := cause.(*gearmesh.CancelledError); ok {
		return "cancelled"
	}
	return cause.Error()
}

type planned struct {
	Kind, Name string
	Ms         int
	Inputs     []int
	Drift      bool
}

// follow is the durable handler.
func follow(ctx context.Context, job *gearmesh.Job[[]planned]) ([]any, error) {
	values := make([]any, len(job.Input))
	for i, step := range job.Input {
		var err error
		switch duration := time.Duration(step.Ms) * time.Millisecond; step.Kind {
		case "sleep":
			err = gearmesh.Sleep(ctx, step.Name, duration)
		case "wait":
			_, err = gearmesh.WaitSignal(ctx, step.Name, duration, &values[i])
		case "map":
			if step.Drift {
				earlier := int(drifts.Add(1) - 1)
				for n := range step.Inputs {
					step.Inputs[n] += earlier
				}
			}
			values[i], err = gearmesh.Function[int, int]("child").Map(ctx, step.Name, step.Inputs)
		default:
			values[i], err = gearmesh.RunStep(ctx, step.Name, func(_ context.Context, id string) (string, error) {
				if emit(event{"is": "ran", "name": step.Name}); step.Kind == "fail" {
					return "", &gearmesh.Failure{Code: "REFUSED", Permanent: true}
				}
				return id, nil
			})
		}
		if failed, ok := errors.AsType[*gearmesh.StepError](err); ok {
			values[i] = failed.Code
		} else if err != nil {
			return nil, err
		}
	}
	return values, nil
}
