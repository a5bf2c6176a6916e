package gearmesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// farewellTimeout limits each wait for the node while a worker stops.
const farewellTimeout = 3 * time.Second

// interruptTimeout is the time for handlers to return after ErrStopping, before their jobs are released.
const interruptTimeout = 5 * time.Second

// WorkerConfig describes a worker.
type WorkerConfig struct {
	// Concurrency is the number of jobs that run at the same time, of all functions together. Default: GOMAXPROCS.
	Concurrency int
	// Name is shown in the attempts of jobs. Default: the host name and the process id.
	Name string
	// StopTimeout is the time that running jobs have after the context of [Worker.Run] has ended. Default: 30 s. Negative: none.
	StopTimeout time.Duration
	// Logger receives failures and changes of the connection. Default: slog.Default().
	Logger *slog.Logger
	// Middleware wraps all handlers. The first one is the outermost.
	Middleware []HandlerMiddleware
}

// HandleOption sets a property of one function of a worker.
type HandleOption func(*handler)

// HandleConcurrency limits the jobs of the function that run at the same time in this worker. [WorkerConfig.Concurrency] also applies.
func HandleConcurrency(jobs int) HandleOption {
	return func(h *handler) { h.offer.Concurrency = h.fields.count("HandleConcurrency", jobs) }
}

// HandleTimeout limits each attempt of the function in this worker. It replaces the [RunTimeout] of the job.
func HandleTimeout(timeout time.Duration) HandleOption {
	return func(h *handler) { h.offer.RunTimeout = h.fields.duration("HandleTimeout", timeout) }
}

type handler struct {
	run    HandlerFunc
	offer  *pb.WorkerFunction
	fields converter
	// addition counts the functions that were added to the running worker, up to this one. It is 0 for the others.
	addition int
}

type phase int

const (
	phaseNew phase = iota
	phaseRunning
	// In phaseStopping, the worker accepts no jobs.
	phaseStopping
	// In phaseLeaving, the worker ends its session and opens no further stream.
	phaseLeaving
)

// Worker runs jobs. Register its functions with [Definition.Handle], then call [Worker.Run].
//
// If its node fails, the worker resumes its session at another one. Running handlers are not affected, unless the worker is
// disconnected for longer than the cluster keeps a session, 10 s by default.
type Worker struct {
	client *Client
	config WorkerConfig
	log    *slog.Logger
	// sendable wakes the writer of the stream, and changed wakes stop.
	sendable, changed chan struct{}
	// launching counts the launched jobs that have not begun to run. The last one wakes launched.
	launching atomic.Int32
	launched  chan struct{}
	journal   journalWriter
	// batcher is set in the worker of one batch function.
	batcher *batcher
	// replayTime is the constant of that name. A test raises it, so that a stay does not depend on the speed of the machine.
	replayTime time.Duration

	mu        sync.Mutex
	phase     phase
	handlers  map[string]*handler
	additions int
	// batchWorkers has a worker for each batch function, by its name, because all functions of a session share its credit.
	batchWorkers map[string]*Worker
	hasRun       bool
	// values is the parent of the contexts of all attempts. It never ends.
	values context.Context
	// running holds the jobs that use a slot, by lease token. A handler that has lost its lease keeps its slot until it returns.
	running    map[uint64]*Assignment
	unanswered map[uint64]*outcome
	// latest has the newest attempt in running of each job id.
	latest map[string]*Assignment
	// lost counts the handlers in running that have lost their leases, by job id. stuck counts those of them that are stuck.
	lost      map[string]int
	stuck     int
	sendQueue sendQueue
	session   session
}

// NewWorker returns a worker that uses the connection and the namespace of the client.
func NewWorker(client *Client, config WorkerConfig) *Worker {
	if config.Name == "" {
		host, _ := os.Hostname()
		config.Name = fmt.Sprintf("%.80s-%d", host, os.Getpid())
	}
	config.Concurrency = cmp.Or(config.Concurrency, runtime.GOMAXPROCS(0))
	config.StopTimeout = cmp.Or(config.StopTimeout, 30*time.Second)
	config.Middleware = slices.Clone(config.Middleware)
	trusted, cutOff := context.WithCancel(context.Background())
	return &Worker{
		client:       client,
		config:       config,
		log:          cmp.Or(config.Logger, slog.Default()).With("worker", config.Name),
		replayTime:   replayTime,
		sendable:     make(chan struct{}, 1),
		changed:      make(chan struct{}, 1),
		launched:     make(chan struct{}, 1),
		handlers:     map[string]*handler{},
		batchWorkers: map[string]*Worker{},
		running:      map[uint64]*Assignment{},
		latest:       map[string]*Assignment{},
		lost:         map[string]int{},
		unanswered:   map[uint64]*outcome{},
		sendQueue:    sendQueue{progress: map[uint64]*pb.Progress{}, dataBytesMax: 256 << 10},
		session:      session{inlineBytes: inlineBytesMax, trusted: trusted, cutOff: cutOff},
	}
}

// handle panics for an invalid argument, as http.Handle does.
func (w *Worker) handle(name string, options []HandleOption, run HandlerFunc) {
	h := &handler{run: recovering(run), offer: &pb.WorkerFunction{Name: name}}
	h.fields.text("name", name)
	for _, option := range options {
		option(h)
	}
	if h.fields.err != nil {
		panic(fmt.Sprintf("gearmesh: the handler of %q: %v", name, h.fields.err))
	}
	if limit := w.config.Concurrency; limit > 0 && int(h.offer.Concurrency) > limit {
		w.log.Warn("gearmesh: HandleConcurrency exceeds WorkerConfig.Concurrency, which applies",
			"function", name, "handler", h.offer.Concurrency, "applies", limit)
	}
	if h.offer.GetSteps() {
		h.run = durable(h.run)
	}
	h.run = wrapHandler(h.run, w.config.Middleware)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.batchWorkers[name] != nil {
		panic(fmt.Sprintf("gearmesh: the function %q already has a batch handler", name))
	}
	if replaced := w.handlers[name]; replaced != nil {
		h.addition = replaced.addition
	} else if w.phase != phaseNew {
		w.additions++
		h.addition = w.additions
	}
	w.handlers[name] = h
	w.functionsChanged()
	wake(w.changed)
}

// addBatchWorker panics if the function cannot be added.
func (w *Worker) addBatchWorker(name string, own *Worker) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.hasRun {
		panic("gearmesh: the worker has already been started: call HandleBatch before Run")
	}
	if w.handlers[name] != nil || w.batchWorkers[name] != nil {
		panic(fmt.Sprintf("gearmesh: the function %q already has a handler", name))
	}
	w.batchWorkers[name] = own
}

// functionsChanged needs the mutex.
func (w *Worker) functionsChanged() {
	w.session.functionsChanged, w.sendQueue.functions = true, true
	wake(w.sendable)
}

// offers needs the mutex.
func (w *Worker) offers() (offers []*pb.WorkerFunction) {
	if w.phase == phaseRunning {
		for _, name := range slices.Sorted(maps.Keys(w.handlers)) {
			offers = append(offers, w.handlers[name].offer)
		}
	}
	if w.batcher != nil {
		return w.batcher.offer(offers)
	}
	return offers
}

// withdraw removes a function that was added to the running worker, if the error rejects it. The other functions then continue.
func (w *Worker) withdraw(err *Error) bool {
	named := err.Metadata["function"]
	w.mu.Lock()
	var newest *handler
	for name, h := range w.handlers {
		if h.addition > 0 && (named == "" || named == name) && (newest == nil || h.addition > newest.addition) {
			newest = h
		}
	}
	if newest != nil {
		delete(w.handlers, newest.offer.Name)
		w.functionsChanged()
	}
	w.mu.Unlock()
	if newest != nil {
		w.log.Error("gearmesh: the cluster has rejected a function; the worker continues without it",
			"function", newest.offer.Name, "error", err)
	}
	return newest != nil
}

func rejectsFunctions(err *Error) bool {
	if err.deniesAccess() {
		return err.Metadata["function"] != ""
	}
	return strings.HasPrefix(err.limit(), "limits.functions-") ||
		slices.ContainsFunc(err.Fields, func(field string) bool { return strings.Contains(field, ".functions") })
}

// Run runs jobs until the context ends. It then accepts no further jobs, and waits for the running ones. After
// [WorkerConfig.StopTimeout], it returns these to their queues without counting the attempt. The contexts of the handlers have the
// values of ctx, but do not end with it.
//
// Run waits for an unreachable cluster without a limit, and logs the cause. It returns nil after a stop, and an error if the
// cluster rejects its first session or the client is closed. A worker runs only once.
func (w *Worker) Run(ctx context.Context) error {
	if err := w.begin(); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var others sync.WaitGroup
	failures := make(chan error, len(w.batchWorkers)+1)
	run := func(one *Worker) {
		defer stop()
		if err := one.runSession(ctx); err != nil {
			failures <- err
		}
	}
	for _, one := range w.batchWorkers {
		others.Go(func() { run(one) })
	}
	// The session of the ordinary functions is not opened while there are none.
	if w.await(ctx, math.MaxInt64, func() bool { return len(w.handlers) > 0 }); len(w.batchWorkers) == 0 || ctx.Err() == nil {
		run(w)
	}
	others.Wait()
	close(failures)
	return <-failures
}

func (w *Worker) runSession(ctx context.Context) error {
	w.mu.Lock()
	w.phase, w.values = phaseRunning, context.WithoutCancel(ctx)
	w.mu.Unlock()
	connection, disconnect := context.WithCancel(w.client.pool.open)
	defer disconnect()
	ended := make(chan *Error, 1)
	go func() { ended <- w.stayConnected(connection) }()
	var err *Error
	select {
	case err = <-ended:
	case <-ctx.Done():
		w.stop()
		disconnect()
		<-ended
	}
	w.mu.Lock()
	w.phase = phaseLeaving
	w.mu.Unlock()
	w.loseAll("the worker has ended", true)
	// Handlers that observe their context get a moment for their deferred calls.
	w.await(context.Background(), time.Second, func() bool { return len(w.running) == 0 })
	return plain(err)
}

func (w *Worker) begin() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.hasRun:
		return errors.New("gearmesh: the worker has already been started: create a new one")
	case w.client.recorder != nil:
		return errors.New("gearmesh: a recorder runs no jobs: use gearmeshtest.StartNode")
	case len(w.handlers)+len(w.batchWorkers) == 0:
		return errors.New("gearmesh: the worker has no functions: call Handle before Run")
	case w.config.Concurrency < 0:
		return newError(ErrInvalidField, "WorkerConfig.Concurrency: expected a positive number, not %d", w.config.Concurrency)
	}
	if err := checkText("WorkerConfig.Name", w.config.Name); err != nil {
		return newError(ErrInvalidField, "%w", err)
	}
	w.hasRun = true
	return nil
}

func (w *Worker) stop() {
	w.mu.Lock()
	w.phase = phaseStopping
	w.functionsChanged()
	w.releaseAll(false)
	running := len(w.running)
	w.mu.Unlock()
	w.log.Info("gearmesh: the worker stops", "running", running)
	open := w.client.pool.open
	w.await(open, w.config.StopTimeout, func() bool { return len(w.running) == 0 && len(w.unanswered) == 0 })

	// Another worker must not start a job while its handler still cleans up here.
	w.mu.Lock()
	for _, a := range w.running {
		a.cancel(ErrStopping)
	}
	w.mu.Unlock()
	if w.config.StopTimeout > 0 {
		w.await(open, interruptTimeout, func() bool { return len(w.running) == 0 })
	}

	w.mu.Lock()
	w.releaseAll(true)
	w.mu.Unlock()
	// A disconnected worker does not wait: the cluster returns its jobs to their queues when the session ends.
	w.await(open, farewellTimeout, func() bool { return len(w.unanswered) == 0 || !w.session.attached })

	w.mu.Lock()
	w.phase, w.sendQueue.goodbye = phaseLeaving, true
	w.mu.Unlock()
	wake(w.sendable)
	w.await(open, farewellTimeout, func() bool { return !w.session.attached })
}

// releaseAll returns jobs to their queues. It needs the mutex.
func (w *Worker) releaseAll(evenStarted bool) {
	for _, a := range w.running {
		if a.live && (evenStarted || !a.started) {
			w.end(a, ErrStopping)
			w.report(a, a.release())
		}
	}
}

// await returns when the condition holds, at the time limit, or when the context ends. It holds the mutex during each check.
func (w *Worker) await(ctx context.Context, limit time.Duration, condition func() bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		w.mu.Lock()
		holds := condition()
		w.mu.Unlock()
		if holds {
			return
		}
		select {
		case <-w.changed:
		case <-ctx.Done():
			return
		}
	}
}
