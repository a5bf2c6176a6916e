package gearmesh

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// batchPatience is the time for which the jobs of a batch wait for others that are still in their middleware or download.
const batchPatience = time.Second

// Batch describes when a batch starts.
type Batch struct {
	// Size is the largest number of jobs, 1 to 10,000. Retries run in smaller batches, and the last attempt of a job alone.
	Size int
	// Wait is the time from the arrival of its first job after which a batch starts although it is not full. Up to 1 hour.
	Wait time.Duration
}

// BatchJob is a job of a batch.
type BatchJob[In any] struct {
	*Assignment
	Input In
	// Context is that of this job alone, as an ordinary handler would get it.
	Context context.Context
}

// BatchResult is what an ordinary handler would return for one job. The zero value is a success.
type BatchResult[Out any] struct {
	Value Out
	Err   error
}

// BatchHandler returns one result for each job, in the order of jobs. Its context ends when those of all jobs have ended.
//
// After an error, a panic or another number of results, the attempt of each job fails. Such an error prevents a retry only if the
// batch has a single job.
type BatchHandler[In, Out any] func(ctx context.Context, jobs []*BatchJob[In]) ([]BatchResult[Out], error)

// HandleBatch registers a handler that gets many jobs in one call. It must be called before [Worker.Run]. Middleware wraps each job.
//
// The function has slots of its own, so it never waits for other functions. [WorkerConfig.Concurrency] and [HandleConcurrency] count
// its batches. [HandleTimeout], or else the [RunTimeout] of the definition, counts from the start of a batch, and replaces the
// timeouts of single jobs. Without both, each job keeps its own, and waits for at most a hundredth of it.
func (d *Definition[In, Out]) HandleBatch(worker *Worker, handler BatchHandler[In, Out], batch Batch, options ...HandleOption) {
	if handler == nil {
		panic("gearmesh: the handler of " + d.name + " is nil")
	}
	own := NewWorker(worker.client, worker.config)
	d.Handle(own, func(ctx context.Context, job *Job[In]) (Out, error) {
		member := &batchMember{a: job.Assignment, done: make(chan struct{}), job: &BatchJob[In]{job.Assignment, job.Input, ctx}}
		job.batchCall.join(member, func(members []*batchMember) { handler.call(members) })
		<-member.done
		out, _ := member.value.(Out)
		return out, member.err
	}, options...)
	own.batcher = newBatcher(own, d.name, batch)
	worker.addBatchWorker(d.name, own)
}

// batchMember is a job that has passed its middleware, and waits for the others in place of its handler.
type batchMember struct {
	a *Assignment
	// job is a *BatchJob.
	job   any
	value any
	err   error
	done  chan struct{}
}

// sharedFailure marks the error of a whole batch. Another job may have caused it, so it does not prevent a retry.
type sharedFailure struct{ isLogged atomic.Bool }

// call gives each member its result.
func (h BatchHandler[In, Out]) call(members []*batchMember) {
	jobs, byJob := make([]*BatchJob[In], len(members)), make(map[*BatchJob[In]]*batchMember, len(members))
	for i, member := range members {
		jobs[i] = member.job.(*BatchJob[In])
		byJob[jobs[i]] = member
	}
	ctx, release := batchContext(members)
	var err error
	hasReturned := false
	defer func() {
		if !hasReturned {
			err = panicFailure(recover())
		}
		release()
		shared := new(sharedFailure)
		for _, member := range members {
			if err != nil {
				member.err = err
			}
			if err != nil && len(members) > 1 {
				member.a.shared.Store(shared)
				member.a.Logf("the whole batch of %d jobs has failed", len(members))
			}
			close(member.done)
		}
	}()
	results, err := h(ctx, jobs)
	hasReturned = true
	if err == nil && len(results) != len(members) {
		const cure = "return one result for each job, in their order"
		err = &Failure{Code: "BATCH_MISMATCH", Err: fmt.Errorf("the handler has returned %d results for a batch of %d: %s", len(results), len(members), cure)}
	}
	if err != nil {
		return
	}
	// The handler may have sorted its jobs in place, for example to take locks in order.
	ordered := make([]*batchMember, len(jobs))
	for i, job := range jobs {
		ordered[i] = byJob[job]
		delete(byJob, job)
	}
	if slices.Contains(ordered, nil) {
		ordered = members
	}
	for i, member := range ordered {
		member.value, member.err = results[i].Value, results[i].Err
	}
}

// batchContext returns a context that ends with the last one of the members. It has no values of their middleware.
func batchContext(members []*batchMember) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(members[0].a.worker.values))
	var ended atomic.Int64
	stops := make([]func() bool, len(members))
	for i, member := range members {
		own := member.a.watched.Context
		stops[i] = context.AfterFunc(own, func() {
			if ended.Add(1) == int64(len(members)) {
				cancel(context.Cause(own))
			}
		})
	}
	watched := &watchedContext{Context: ctx}
	return watched, func() {
		for i, member := range members {
			stops[i]()
			if watched.observed.Load() {
				member.a.watched.observed.Store(true)
			}
		}
		cancel(nil)
	}
}

// batchCall calls the handler when all jobs of a batch have reached it or have ended.
type batchCall struct {
	mu sync.Mutex
	// jobs counts those that have not ended.
	jobs      int
	waiting   []*batchMember
	handler   func([]*batchMember)
	isCalling bool
	// hasCalled ends the patience. Middleware may hold a job back until another one has ended, for example with a lock.
	hasCalled bool
	timer     *time.Timer
}

func (c *batchCall) join(member *batchMember, handler func([]*batchMember)) {
	c.change(func() { c.waiting, c.handler = append(c.waiting, member), handler })
}

// leave must be called once for each job, at its end.
func (c *batchCall) leave() { c.change(func() { c.jobs-- }) }

func (c *batchCall) change(apply func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	apply()
	switch {
	case c.isCalling || len(c.waiting) == 0:
	case len(c.waiting) >= c.jobs || c.hasCalled:
		members, handler := c.waiting, c.handler
		c.waiting, c.isCalling, c.hasCalled = nil, true, true
		if c.timer != nil {
			c.timer.Stop()
		}
		go func() {
			defer c.change(func() { c.isCalling = false })
			// The order of arrival depends on the scheduler.
			slices.SortFunc(members, func(a, b *batchMember) int { return int(a.a.wire.LeaseToken - b.a.wire.LeaseToken) })
			handler(members)
		}()
	case c.timer == nil:
		c.timer = time.AfterFunc(batchPatience, func() { c.change(func() { c.hasCalled = true }) })
	}
}
