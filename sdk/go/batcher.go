package gearmesh

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"gearmesh.invalid/sdk/go/internal/pb"
)

const (
	batchSizeMax = 10_000
	batchWaitMax = time.Hour
	// functionLimitMax is the largest concurrency of a function that a node accepts.
	functionLimitMax = 1_000_000
	// shrink divides the size of a job's batch after each failed attempt. From the attempt aloneFrom on, the job runs alone.
	shrink    = 10
	aloneFrom = 4
	// timeoutParts divides its own run timeout into the time for which a job may gather. The node counts from the assignment.
	timeoutParts = 100
	// startAllowance is the time between the end of the wait and the start of a batch that the declared run timeout allows for.
	startAllowance = time.Second
	// hungMax batches may outlast all their leases without a slot. The neighbours of a hanging job can then still run.
	hungMax = 10
	// hungPerJob is the number of hanging handlers from which a job is snoozed. It is above the number that it can share with another.
	hungPerJob = 5
)

// allowance is the largest batch in which an attempt may run.
type allowance struct {
	size int
	// isExclusive is true for a last attempt. No other batch runs beside it, because that could end the process.
	isExclusive bool
}

// gathering is a batch, from its first job until the end of its last one.
type gathering struct {
	allowance
	// held has the jobs with a lease, and lost counts those whose handler runs without one.
	held []*Assignment
	lost int
	// unacknowledged counts the jobs whose acknowledgement has not been written.
	unacknowledged int
	// started is the number of jobs at the start, and 0 before.
	started int
	dueAt   time.Time
	timer   *time.Timer
}

// batcher divides the jobs of a batch function into batches, as they arrive. The mutex of its worker guards it.
//
// A worker that dies costs each job that it holds an attempt, and the run timeout of a held job passes. The worker therefore holds
// only jobs whose batch has a slot. It returns the others to their places, and lowers its limit for the function so that they stay there.
type batcher struct {
	Batch
	w     *Worker
	slots int
	// timeout counts from the start of each batch. 0: each job keeps its own.
	timeout time.Duration
	batches []*gathering
	open    *gathering
	// expected is that of the latest batch, or of the job for which there was no room.
	expected allowance
	// isClosed is true from the refusal of a job until there is room for it. Later jobs must not take that room.
	isClosed  bool
	limit     int
	hasWarned bool
}

// newBatcher panics for an invalid argument.
func newBatcher(w *Worker, function string, batch Batch) *batcher {
	offer, problem := w.handlers[function].offer, ""
	switch {
	case batch.Size < 1 || batch.Size > batchSizeMax:
		problem = fmt.Sprintf("Batch.Size: expected 1 to %d, not %d", batchSizeMax, batch.Size)
	case batch.Wait < 0 || batch.Wait > batchWaitMax:
		problem = fmt.Sprintf("Batch.Wait: expected 0 to %v, not %v", batchWaitMax, batch.Wait)
	case offer.GetSteps():
		problem = "HandleDurable: a batch handler has no steps"
	}
	if problem != "" {
		panic(fmt.Sprintf("gearmesh: the handler of %q: %s", function, problem))
	}
	b := &batcher{Batch: batch, w: w, expected: allowance{size: batch.Size}, hasWarned: batch.Size == 1}
	b.slots = min(cmp.Or(int(offer.Concurrency), w.config.Concurrency), w.config.Concurrency)
	b.timeout = cmp.Or(offer.RunTimeout, offer.Policy.GetRunTimeout()).AsDuration()
	b.limit = b.presentLimit()
	return b
}

// offer returns the function with its present limit, or nothing while hanging batches have all slots.
func (b *batcher) offer(functions []*pb.WorkerFunction) []*pb.WorkerFunction {
	if b.limit == 0 || len(functions) == 0 {
		return nil
	}
	function := proto.CloneOf(functions[0])
	function.Concurrency = uint32(b.limit)
	if b.timeout > 0 {
		function.RunTimeout = durationpb.New(b.timeout + b.Wait + startAllowance)
	}
	return []*pb.WorkerFunction{function}
}

// room returns the number of further jobs for which the session needs credit. A batch returns its credit as a whole, with its slot.
func (b *batcher) room() int {
	room := b.Size * b.slots
	for _, g := range b.batches {
		if len(g.held) > 0 {
			room -= cmp.Or(g.started, len(g.held))
		}
	}
	return room
}

// admit adds a job to a batch. It returns false if the job must return to its queue.
func (b *batcher) admit(a *Assignment) bool {
	if b.isClosed {
		return false
	}
	defer b.update()
	allowed := b.allowanceOf(a)
	if b.open != nil && len(b.open.held) >= allowed.size {
		b.endGathering()
	}
	if b.open == nil {
		if !b.hasSlot(allowed) {
			b.isClosed, b.expected = true, allowed
			return false
		}
		b.open = &gathering{allowance: allowed}
		b.batches = append(b.batches, b.open)
	}
	g := b.open
	a.batch, g.held, g.size = g, append(g.held, a), min(g.size, allowed.size)
	g.unacknowledged++
	b.expected = g.allowance
	wait := b.Wait
	if b.timeout == 0 && !a.deadline.IsZero() {
		wait = min(wait, time.Until(a.deadline)/timeoutParts)
	}
	if dueAt := time.Now().Add(wait); len(g.held) >= g.size {
		b.endGathering()
	} else if g.timer == nil {
		g.dueAt, g.timer = dueAt, time.AfterFunc(wait, func() { b.waitEnded(g) })
	} else if dueAt.Before(g.dueAt) {
		g.dueAt = dueAt
		g.timer.Reset(wait)
	}
	return true
}

func (b *batcher) allowanceOf(a *Assignment) allowance {
	if a.Attempt >= a.MaxAttempts || a.Attempt >= aloneFrom {
		return allowance{1, a.Attempt >= a.MaxAttempts}
	}
	size := b.Size
	for range a.Attempt - 1 {
		size = (size + shrink - 1) / shrink
	}
	return allowance{size: size}
}

// warning is empty except for the first job that has only one attempt.
func (b *batcher) warning(a *Assignment) string {
	if b.hasWarned || a.MaxAttempts > 1 {
		return ""
	}
	b.hasWarned = true
	return "gearmesh: a job runs alone, because it has only one attempt: give the jobs of a batch function at least 2"
}

func (b *batcher) waitEnded(g *gathering) {
	b.w.mu.Lock()
	defer b.w.mu.Unlock()
	if b.open == g {
		b.endGathering()
		b.launch(nil)
	}
}

// endGathering lets the batch start with the next call of launch, which follows each acknowledgement.
func (b *batcher) endGathering() {
	if b.open.timer != nil {
		b.open.timer.Stop()
	}
	b.open = nil
}

// launch notes that acknowledgements have been written, and starts the batches that are complete.
func (b *batcher) launch(acknowledged []*Assignment) {
	for _, a := range acknowledged {
		if a.batch != nil {
			a.batch.unacknowledged--
		}
	}
	for _, g := range b.batches {
		if g.started > 0 || g == b.open || g.unacknowledged > 0 {
			continue
		}
		g.started = len(g.held)
		call, deadline := &batchCall{jobs: g.started}, time.Now().Add(b.timeout)
		b.w.launching.Add(int32(g.started))
		for _, a := range g.held {
			a.started, a.batchCall = true, call
			if b.timeout > 0 && (a.deadline.IsZero() || deadline.Before(a.deadline)) {
				a.deadline = deadline
			}
			go b.w.execute(a)
		}
	}
}

// lose notes that a started job has lost its lease. It returns true if the handler now runs for no job with a lease.
func (b *batcher) lose(a *Assignment) bool {
	a.batch.remove(a)
	a.batch.lost++
	b.update()
	wake(b.w.sendable)
	return len(a.batch.held) == 0
}

// leave notes the end of a job's work.
func (b *batcher) leave(a *Assignment) {
	g := a.batch
	if !g.remove(a) {
		g.lost--
	}
	if len(g.held)+g.lost == 0 {
		b.batches = slices.DeleteFunc(b.batches, func(other *gathering) bool { return other == g })
		if b.open == g {
			b.endGathering()
		}
	}
	b.update()
}

func (g *gathering) remove(a *Assignment) bool {
	at := slices.Index(g.held, a)
	if at >= 0 {
		g.held = slices.Delete(g.held, at, at+1)
	}
	return at >= 0
}

func (b *batcher) hasSlot(allowed allowance) bool {
	active := 0
	for _, g := range b.batches {
		if len(g.held) > 0 {
			if active++; allowed.isExclusive || g.isExclusive {
				return false
			}
		}
	}
	return active+max(0, len(b.batches)-active-hungMax) < b.slots
}

// presentLimit returns 1 to admit no job while the session holds one.
func (b *batcher) presentLimit() int {
	switch {
	case b.isClosed && !slices.ContainsFunc(b.batches, func(g *gathering) bool { return len(g.held) > 0 }):
		return 0
	case b.isClosed || b.expected.isExclusive:
		return 1
	}
	return min(b.expected.size*b.slots, functionLimitMax)
}

func (b *batcher) update() {
	b.isClosed = b.isClosed && !b.hasSlot(b.expected)
	if limit := b.presentLimit(); limit != b.limit {
		b.limit = limit
		b.w.functionsChanged()
	}
}
