package gearmesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"

	"gearmesh.invalid/sdk/go/internal/pb"
	"gearmesh.invalid/sdk/go/internal/standin"
)

const (
	stepBytesMax = 1 << 20
	nameRule     = "of 1 to 200 bytes without control characters"
)

var errWaiting = errors.New("gearmesh: the job waits for a step")

// suspension ends an attempt whose steps wait. Middleware sees a snooze.
type suspension struct{ steps []string }

func (s *suspension) Error() string { return fmt.Sprintf("gearmesh: the job waits for %q", s.steps) }
func (s *suspension) Unwrap() error { return new(SnoozeError) }

// scopeKey leads from a context to its *branch, to the *step whose action runs, or to the *Assignment outside a durable handler.
type scopeKey struct{}

// replay is one attempt of a durable handler.
type replay struct {
	job *Assignment
	// leased ends only with the lease, so that finished work is still recorded after a cancellation.
	leased          context.Context
	stored, signals map[string]*pb.JournalEntry
	running         sync.WaitGroup
	// steps has the stored steps in the order of the journal, and positions their indexes.
	steps     []*pb.JournalEntry
	positions map[string]int
	// deadline is that of the handler's context.
	deadline time.Time
	begun    time.Time
	// cancelledAt is the number of steps before the cancellation, or -1.
	cancelledAt int
	// hasWorked is true once an action has run, or a child was submitted.
	hasWorked atomic.Bool
	// storing keeps steps from starting while earlier failures are being recorded.
	storing sync.Mutex
	// hasMarker is true if Patched has recorded the answer true. announced has the actions that have begun after that.
	hasMarker bool
	announced []string
	// read has the children by the id of their group, until their step takes them. reading guards it.
	read    map[string][]*pb.Input
	reading sync.Mutex

	// mu also guards the branches.
	mu sync.Mutex
	// active has the name of each step that has begun, with true until it has returned.
	active map[string]bool
	// seen also keeps the names that a clean-up frees.
	seen map[string]bool
	// end replaces the result of the handler. Once it is set, no step begins.
	end error
	// room is nil before the first record of a job. capacity is then unknown.
	room *pb.JournalRoom
	// mayWait is the latest StepResult.MayWait.
	mayWait bool
	// count is the number of steps with those that have begun, and recorded that without them.
	count, recorded, capacity int
	// returnedAt has the stored steps that have returned. Nil: one that was expected has not come.
	returnedAt map[string]time.Time
	// receivers has the entry of each Receive that has returned, as it was then.
	receivers map[string]*pb.JournalEntry
	// lost has the steps at which the losers of races have stopped.
	lost         []string
	cleanUps     []func(context.Context) error
	isCleaningUp bool
}

// branch is the handler, or one function of Parallel or Race.
type branch struct {
	*replay
	parent    *branch
	hasJoined bool
	waiting   []string
	// mustAnnounce is true if the latest step is a marker of new code.
	mustAnnounce bool
	// racers has one element for each enclosing race.
	racers []*racer
	// next is the position after that of the latest stored step.
	next int
	// queued has failures and decisions. They are recorded only if the branch continues, so that a retry by hand repeats a step
	// whose error has failed the job. All but the failures of children are also recorded before a wait.
	queued []*pb.StepRecord
}

type step struct {
	*branch
	record *pb.StepRecord
	// entry is nil until the step is recorded.
	entry *pb.JournalEntry
	// isNesting is true if a step inside the action was refused, so that its result is incomplete.
	isNesting bool
	// isCut is true if a race or a cancellation has stopped the step. Its branch then counts as waiting.
	isCut bool
	// recordedBefore is the number of recorded steps at its start, and position its own place among them.
	recordedBefore, position int
}

func durable(next HandlerFunc) HandlerFunc {
	return func(ctx context.Context, a *Assignment) error {
		leased, cancel := a.whileLeased(context.WithoutCancel(ctx))
		defer cancel()
		if err := a.loadValues(leased, a.wire.Journal.GetEntries()...); err != nil {
			return err
		}
		r := newReplay(a, leased)
		r.deadline, _ = ctx.Deadline()
		root := &branch{replay: r}
		err := next(context.WithValue(ctx, scopeKey{}, root), a)
		if r.cancelledAt >= 0 {
			err = root.cleanUp(ctx, err)
		} else {
			err = root.finish(err)
			// The cancellation may have come just before the first clean-up.
			if slices.ContainsFunc(root.queued, (*pb.StepRecord).GetCleansUp) {
				r.write(&pb.StepRecord{CleansUp: new(true)})
			}
		}
		if _, restarts := err.(*restart); err == nil || restarts {
			err = cmp.Or(root.leave(), err)
		}
		if next, ok := err.(*restart); ok {
			return r.restart(next)
		}
		// Code after the last wait may call a metered service outside of any step.
		if waits, ok := err.(*suspension); ok && !r.hasWorked.Load() && !slices.Contains(waits.steps, standin.CleanedUp) {
			a.worker.mu.Lock()
			defer a.worker.mu.Unlock()
			a.cost = cmp.Or(a.cost, new(uint32))
		}
		return err
	}
}

func newReplay(a *Assignment, leased context.Context) *replay {
	r := &replay{
		job: a, leased: leased, begun: time.Now(), cancelledAt: -1, room: a.wire.Journal.GetReplay().GetRoom(),
		stored: map[string]*pb.JournalEntry{}, signals: map[string]*pb.JournalEntry{}, receivers: map[string]*pb.JournalEntry{},
		active: map[string]bool{}, positions: map[string]int{}, returnedAt: map[string]time.Time{},
		seen: map[string]bool{}, read: map[string][]*pb.Input{}, announced: announcedIn(a.wire.Journal.GetReplay().GetOrder()),
	}
	for _, entry := range a.wire.Journal.GetEntries() {
		switch entry.Kind {
		case pb.EntryKind_ENTRY_KIND_SIGNAL:
			r.signals[entry.Name] = entry
		case pb.EntryKind_ENTRY_KIND_CANCEL:
			r.cancelledAt = len(r.steps)
		default:
			r.stored[entry.Name], r.positions[entry.Name], r.steps = entry, len(r.steps), append(r.steps, entry)
			r.hasMarker = r.hasMarker || string(entry.Value) == newCode
		}
	}
	r.count, r.recorded, r.capacity = len(r.steps), len(r.steps), len(r.steps)+int(r.room.GetSteps())
	return r
}

// finish returns the end of the attempt, given the error of the handler.
func (b *branch) finish(err error) error {
	b.mu.Lock()
	b.hasJoined = true
	for name, isActive := range b.active {
		if isActive && err == nil && b.refusal() == nil {
			b.end = inStep(name, invalidStep("the handler has returned before its end: use Parallel"))
		}
	}
	isIgnored := b.waiting != nil
	b.mu.Unlock()
	b.running.Wait()
	if end := b.stop(nil); end != nil && len(b.queued) > 0 {
		// The next attempt must not repeat an action that has failed for good.
		if outcome := outcomeOf(end, nil, false); outcome.Error == nil || outcome.Retryable {
			b.queued = slices.DeleteFunc(b.queued, isCall)
			return b.storeQueued()
		}
	}
	if end := b.stop(nil); end != nil || err != nil && !isIgnored {
		return cmp.Or(end, err)
	}
	if err := b.storeQueued(); err != nil || b.waiting == nil {
		return err
	}
	return &suspension{b.waiting}
}

// stop sets the end of the attempt, unless it has one. It returns that end.
func (r *replay) stop(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.end = cmp.Or(r.end, err)
	return r.end
}

// guard ends the attempt if the function panics or calls runtime.Goexit.
func (r *replay) guard(function func()) {
	returned := false
	defer func() {
		if !returned {
			r.stop(panicFailure(recover()))
		}
	}()
	function()
	returned = true
}

// refusal returns the reason why the branch cannot continue, or nil. It needs the mutex.
func (b *branch) refusal() error {
	for outer := b; outer != nil && b.end == nil; outer = outer.parent {
		if outer.waiting != nil {
			return errWaiting
		}
	}
	return b.end
}

func branchOf(ctx context.Context, name string) (*branch, error) {
	switch scope := ctx.Value(scopeKey{}).(type) {
	case *branch:
		return scope, nil
	case *step:
		err := scope.stop(inStep(name, invalidStep("it is inside the step %q: call it from the handler", scope.record.Name)))
		scope.mu.Lock()
		defer scope.mu.Unlock()
		scope.isNesting = true
		return nil, err
	}
	err := inStep(name, invalidStep("expected the context of a handler with the option HandleDurable"))
	if job, ok := ctx.Value(scopeKey{}).(*Assignment); ok {
		job.refusedStep.CompareAndSwap(nil, &err)
	}
	return nil, err
}

// takeStep calls act unless the step is refused or has a recorded failure. act returns errWaiting, a *StepError for the handler, or
// an error that ends the attempt.
func takeStep(ctx context.Context, kind pb.EntryKind, name string, act func(*step) error) error {
	b, err := branchOf(ctx, name)
	if err != nil {
		return err
	}
	s := &step{branch: b, record: &pb.StepRecord{Kind: kind, Name: name}, entry: b.stored[name]}
	if err := s.begin(); err != nil {
		return err
	}
	defer b.running.Done()
	hasFailed := s.entry.GetErrorCode() != ""
	if s.isCut = s.isHalted() || !s.enterRaces(); s.isCut {
		err = errWaiting
	} else if hasFailed {
		err = &StepError{Step: name, Code: s.entry.ErrorCode, Message: s.entry.ErrorMessage}
	} else if s.prepare() == nil {
		b.guard(func() {
			for err = act(s); err == errWaiting && (s.outlastsRivals() || s.stays(ctx)); {
				err = act(s)
			}
		})
	}
	if _, isFinal := err.(*StepError); isFinal && !hasFailed && isCall(s.record) && s.precedesCleanUp() {
		err = errWaiting
	}
	if err != errWaiting {
		s.yieldToWinner()
	} else if deadline, ok := ctx.Deadline(); ok && !deadline.Equal(b.deadline) && !s.isCut {
		s.notify("the deadline of a context cannot end a wait: use the timeout of the step")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.active[name] = false
	s.noteEnd(err)
	switch failure, isFinal := err.(*StepError); {
	case err == errWaiting:
		if s.entry != nil || s.isCut {
			b.waiting = append(b.waiting, name)
		}
	case isFinal:
		// Each replay derives the failure of a wait from its signal.
		if !hasFailed && (kind == pb.EntryKind_ENTRY_KIND_RUN || isCall(s.record)) && (b.refusal() == nil || !isCall(s.record)) {
			record := &pb.StepRecord{Kind: kind, Name: name, Duration: s.record.Duration, ErrorCode: failure.Code, ErrorMessage: failure.Message}
			b.queued = append(b.queued, record)
		}
	case err != nil:
		b.end = cmp.Or(b.end, inStep(name, err))
	}
	return cmp.Or(b.refusal(), err)
}

func (s *step) begin() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.refusal(); err != nil {
		return err
	}
	name, err := s.record.Name, context.Cause(s.job.watched.Context)
	switch _, isRepeated := s.active[name]; {
	case isBadName(name):
		err = invalidStep("expected a name %s", nameRule)
	case isRepeated:
		err = invalidStep("the name occurs twice: in a loop, put the index into the name")
	case s.entry != nil && s.entry.Kind != s.record.Kind:
		err = changedStep("it is stored as a %s: give it a new name", kindOf(s.entry))
	case s.entry == nil && s.room != nil && (s.count >= s.capacity || s.room.Steps == 0):
		err = invalidStep("the job has reached %s: raise it and retry the job, or call Restart earlier", s.room.Limit)
	}
	for b := s.branch; b != nil; b = b.parent {
		if b.hasJoined {
			return inStep(name, invalidStep("the function to which its context belongs has returned"))
		}
	}
	if err != nil {
		s.end = inStep(name, err)
		return s.end
	}
	if s.entry == nil {
		s.count++
	}
	s.active[name], s.seen[name], s.recordedBefore = true, true, s.recorded
	s.running.Add(1)
	return nil
}

// storeQueued records the failures and decisions after which the branch continues. It returns the end of the attempt, if there is one.
func (b *branch) storeQueued() error {
	b.storing.Lock()
	defer b.storing.Unlock()
	var failures []*pb.StepRecord
	b.mu.Lock()
	for outer := b; outer != nil; outer = outer.parent {
		failures, outer.queued = append(failures, outer.queued...), nil
	}
	b.mu.Unlock()
	for _, failure := range failures {
		if _, err := b.write(failure); err != nil {
			return b.stop(inStep(failure.Name, err))
		}
	}
	return b.stop(nil)
}

// judge returns nil if the result of an action may be recorded, given its context and its error.
func (s *step) judge(ctx *watchedContext, err error) error {
	// An action that could have noticed the end of its context may have given up without an error.
	if ended := context.Cause(s.job.watched.Context); ended != nil && (err != nil || s.job.watched.observed.Load()) {
		return cmp.Or(err, ended)
	}
	s.mu.Lock()
	refusal, isNesting := s.refusal(), s.isNesting
	s.mu.Unlock()
	if s.isCut = s.hasLost() && (err != nil || ctx.observed.Load()); s.isCut {
		return errWaiting
	}
	if timeout, ok := context.Cause(ctx.Context).(*Failure); ok && timeout.Code == "TIMEOUT" && (err != nil || ctx.observed.Load()) {
		err = timeout
	}
	// An errgroup ends the context when another step waits.
	if isNesting || refusal != nil && (err != nil || ctx.observed.Load()) && ctx.Err() != nil {
		return refusal
	}
	if err == nil {
		return nil
	}
	// A wait with the context of the handler looks like that of another goroutine, until the action returns its error.
	if errors.Is(err, errWaiting) {
		return invalidStep("its action contains a step that waits: call that from the handler")
	}
	outcome := outcomeOf(err, nil, false)
	if outcome.Error == nil || outcome.Retryable && !s.job.IsLastAttempt() {
		return err
	}
	return s.failed(outcome.Error)
}

func (s *step) failed(cause *pb.JobError) error {
	code := cause.Code
	if isBadName(code) {
		code = codeError
	}
	return &StepError{s.record.Name, code, fitText(cause.Message, 1<<10), cause.Stack}
}

// store records the step, unless an earlier attempt has done so.
func (s *step) store() error {
	if s.entry != nil {
		return nil
	}
	s.record.Awaited = s.rivals()
	result, err := s.write(s.record)
	s.entry, s.position = result.GetEntry(), int(result.GetPosition())
	s.noteRivals(result.GetEnded().GetEntries())
	return err
}

func (r *replay) write(record *pb.StepRecord) (*pb.StepResult, error) {
	result, err := r.job.recordStep(record)
	r.mu.Lock()
	defer r.mu.Unlock()
	if result.GetRoom() != nil {
		r.recorded = max(r.recorded, int(result.GetPosition())+min(len(record.Name), 1))
		if r.room == nil {
			r.capacity = r.recorded + int(result.Room.Steps)
		}
		r.room = result.Room
	}
	if result != nil && result.MayWait != nil {
		r.mayWait = *result.MayWait
	}
	if result.GetWithdrawn() {
		for _, name := range record.Lost.GetSteps() {
			delete(r.receivers, name)
		}
	}
	return result, err
}

// wait treats a time in the past as now.
func (s *step) wait(duration time.Duration) error {
	if duration > delayMax && s.entry == nil {
		return invalidStep("expected up to 365 days, not %v", duration)
	}
	s.record.Duration = durationpb.New(max(duration, 0))
	if err := s.store(); err != nil || s.entry.State == pb.EntryState_ENTRY_STATE_ENDED {
		return err
	}
	return errWaiting
}

func isCall(record *pb.StepRecord) bool { return record.Kind == pb.EntryKind_ENTRY_KIND_CALL }

// notify writes a warning into the log of the job, and into that of the worker.
func (s *step) notify(text string) {
	s.job.Logf("warning: step %q: %s", s.record.Name, text)
	if _, isKnown := s.job.worker.journal.warned.LoadOrStore(s.job.wire.Function+text, true); !isKnown {
		s.job.worker.log.Warn("gearmesh: "+text, "function", s.job.wire.Function, "step", s.record.Name)
	}
}

func isBadName(name string) bool {
	return name == "" || len(name) > 200 || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl)
}

func inStep(name string, err error) error { return fmt.Errorf("step %.400q: %w", name, err) }

func invalidStep(format string, args ...any) error {
	return &Failure{Code: "INVALID_STEP", Permanent: true, Err: fmt.Errorf(format, args...), stack: callers()}
}

func changedStep(format string, args ...any) error {
	return &Failure{Code: "STEP_CHANGED", Err: invalidStep(format, args...)}
}
