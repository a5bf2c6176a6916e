package gearmesh

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"
	"sync"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// verdict is the recorded value of a race. Lost has the steps at which the other functions have stopped.
type verdict struct {
	Winner int      `json:"winner"`
	Lost   []string `json:"lost"`
}

// race is one call of Race. The mutex of the replay guards its fields.
type race struct {
	// stored is nil unless an earlier attempt has decided the race.
	stored *verdict
	// replayed is done when each function has returned, or has reached a new step.
	replayed sync.WaitGroup
	// open ends when a function has finished.
	open context.Context
	// waiting has the steps of all functions that wait. hasNews is true if one has ended since, which only a replay can use.
	waiting []string
	hasNews bool
	// running is the number of branches that can continue, and idle ends when there is none. Only the outermost race counts.
	running int
	idle    context.Context
	setIdle func()
}

// askPeriod is the time between the questions whether a step has ended while the action of a rival runs.
const askPeriod = 500 * time.Millisecond

// racer is one function of a race.
type racer struct {
	*race
	index  int
	arrive func()
	// endMs is the latest end of its steps. Those of this attempt come after all others.
	endMs int64
	// last is the name of its latest step.
	last string
}

// Race is a step that runs each function in a goroutine, as [Parallel] does. It returns the index and the error of the one that
// finishes first, which is the same in each replay. The others stop at their current steps, and the contexts of their actions end.
// Their children are cancelled, and a message of such a step is unread again.
//
// The functions must wait only in steps. The index is -1 while the job waits.
func Race(ctx context.Context, name string, functions ...func(ctx context.Context) error) (int, error) {
	parent, entry, err := decision(ctx, name)
	if err != nil {
		return -1, err
	}
	r := new(race)
	if len(functions) == 0 {
		return -1, parent.stop(inStep(name, invalidStep("expected at least one function")))
	}
	if entry != nil && (json.Unmarshal(entry.Value, &r.stored) != nil || r.stored == nil || uint(r.stored.Winner) >= uint(len(functions))) {
		return -1, parent.stop(inStep(name, changedStep("it is stored with other functions: give it a new name")))
	}
	open, finish := context.WithCancel(context.Background())
	defer finish()
	r.open, r.running = open, 1
	r.idle, r.setIdle = context.WithCancel(context.Background())
	defer r.setIdle()
	r.replayed.Add(len(functions))
	racers := make([]*racer, len(functions))
	for i := range racers {
		racers[i] = &racer{race: r, index: i, arrive: sync.OnceFunc(r.replayed.Done)}
	}
	branches, errs := parent.fork(ctx, functions, racers, func(i int, hasFinished bool) {
		if hasFinished && r.stored == nil {
			finish()
		}
		racers[i].arrive()
	})
	parent.mu.Lock()
	defer parent.mu.Unlock()
	found := verdict{Winner: -1}
	for i, b := range branches {
		found.Lost, parent.queued = append(found.Lost, b.waiting...), append(parent.queued, b.queued...)
		if b.waiting == nil && !r.hasNews && (found.Winner < 0 || racers[i].endMs < racers[found.Winner].endMs) {
			found.Winner = i
		}
	}
	winner := cmp.Or(r.stored, &found).Winner
	if winner < 0 {
		parent.waiting = append(parent.waiting, found.Lost...)
	} else {
		parent.waiting = append(parent.waiting, branches[winner].waiting...)
	}
	if err := parent.refusal(); err != nil {
		return -1, err
	}
	for i, l := range racers {
		// A function can finish with a message and still lose.
		if i != winner && branches[i].waiting == nil && parent.receivers[l.last] != nil {
			found.Lost = append(found.Lost, l.last)
		}
	}
	parent.lost = append(parent.lost, found.Lost...)
	for _, outer := range parent.racers {
		outer.waiting = slices.DeleteFunc(outer.waiting, func(name string) bool { return slices.Contains(found.Lost, name) })
	}
	if r.stored == nil {
		value, _ := json.Marshal(found)
		lost := &pb.Suspension{Steps: found.Lost}
		parent.queued = append(parent.queued, &pb.StepRecord{Kind: pb.EntryKind_ENTRY_KIND_RUN, Name: name, Value: value, Lost: lost})
	}
	return winner, errs[winner]
}

// enterRaces returns false if the step must not begin, because its function has lost or may have lost.
func (s *step) enterRaces() bool {
	isNew := s.entry == nil || s.entry.State == pb.EntryState_ENTRY_STATE_OPEN
	for _, l := range slices.Backward(s.racers) {
		if l.stored != nil && l.stored.Winner != l.index && (isNew || slices.Contains(l.stored.Lost, s.record.Name)) {
			return false
		}
		if l.stored == nil && isNew {
			l.arrive()
			l.replayed.Wait()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return !isNew || !s.hasLost() && !slices.ContainsFunc(s.racers, func(l *racer) bool { return l.hasNews })
}

// countRunning needs the mutex.
func countRunning(racers []*racer, change int) {
	if len(racers) == 0 {
		return
	}
	if racers[0].running += change; racers[0].running <= 0 {
		racers[0].setIdle()
	}
}

// outlastsRivals holds a waiting step for as long as another branch of its race runs. It returns true if the step has ended meanwhile.
func (s *step) outlastsRivals() bool {
	if s.entry == nil || s.isCut || !slices.ContainsFunc(s.racers, func(l *racer) bool { return l.stored == nil }) {
		return false
	}
	held, release := context.WithCancel(s.racers[0].idle)
	defer release()
	name := s.record.Name
	s.mu.Lock()
	for _, l := range s.racers {
		defer context.AfterFunc(l.open, release)()
		l.waiting = append(l.waiting, name)
		l.arrive()
	}
	countRunning(s.racers, -1)
	s.mu.Unlock()
	var ended []*pb.JournalEntry
	for len(ended) == 0 && sleep(held, askPeriod) {
		result, err := s.write(&pb.StepRecord{Awaited: &pb.Suspension{Steps: []string{name}}})
		if ended = result.GetEnded().GetEntries(); err != nil || s.job.loadValues(s.leased, ended...) != nil {
			ended = nil
			break
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	countRunning(s.racers, 1)
	if len(ended) == 0 || s.hasLost() || slices.ContainsFunc(s.racers, func(l *racer) bool { return l.hasNews }) {
		return false
	}
	for _, l := range s.racers {
		l.waiting = slices.DeleteFunc(l.waiting, func(other string) bool { return other == name })
	}
	s.entry = ended[0]
	return true
}

func (s *step) hasLost() bool {
	return slices.ContainsFunc(s.racers, func(l *racer) bool { return l.open.Err() != nil })
}

// lostReceiver returns the Receive that has lost a race, and has or may get a message which this new step would skip.
func (s *step) lostReceiver() string {
	if s.record.Kind != pb.EntryKind_ENTRY_KIND_RECEIVE || s.entry != nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range s.lost {
		loser := s.receivers[name]
		taken := loser.GetSignals()
		if loser.GetState() == pb.EntryState_ENTRY_STATE_ENDED {
			taken = []string{loser.Signal}
		}
		if slices.ContainsFunc(taken, func(message string) bool { return slices.Contains(s.record.Signals, message) }) {
			return name
		}
	}
	return ""
}

// rivals returns the steps that wait in the enclosing races, or nil.
func (s *step) rivals() *pb.Suspension {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.racers) == 0 {
		return nil
	}
	return &pb.Suspension{Steps: slices.Clone(s.racers[0].waiting)}
}

func (s *step) noteRivals(ended []*pb.JournalEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.racers {
		for _, entry := range ended {
			l.hasNews = l.hasNews || l.stored == nil && slices.Contains(l.waiting, entry.Name)
		}
	}
}

// noteEnd needs the mutex.
func (s *step) noteEnd(err error) {
	name := s.record.Name
	if position, isStored := s.positions[name]; isStored {
		s.next = position + 1
		if s.returnedAt != nil {
			s.returnedAt[name] = time.Now()
		}
	}
	if s.record.Kind == pb.EntryKind_ENTRY_KIND_RECEIVE {
		s.receivers[name] = s.entry
	}
	for _, l := range s.racers {
		l.last = name
		switch {
		case err == errWaiting && !s.isCut:
			l.waiting = append(l.waiting, name)
		case err != errWaiting && s.entry != nil:
			l.endMs = max(l.endMs, endMs(s.entry))
		case err != errWaiting:
			l.endMs = math.MaxInt64/2 + time.Now().UnixMicro()
		}
	}
}

func endMs(entry *pb.JournalEntry) int64 { return entry.EndedAt.AsTime().UnixMilli() }

const (
	// winnerLead is the time in which a select can take the first of several steps in plain goroutines.
	winnerLead = 2 * time.Millisecond
	// winnerWaitMax bounds the wait for a step that a deploy may have removed.
	winnerWaitMax = time.Second
)

// yieldToWinner delays a step of a plain goroutine until the step that has ended first beside it has had its lead. Nothing
// shows when a goroutine has reacted, so only Race is certain to keep its winner.
func (s *step) yieldToWinner() {
	if s.parent != nil {
		return
	}
	if s.stored[s.record.Name] == nil {
		if s.position > s.recordedBefore {
			time.Sleep(winnerLead)
		}
		return
	}
	winner, startMs := s.entry, s.entry.StartedAt.AsTime().UnixMilli()
	for at, other := range s.steps {
		if ms := endMs(other); ms > startMs && (ms < endMs(winner) || ms == endMs(winner) && at < s.positions[winner.Name]) {
			winner = other
		}
	}
	for begin := time.Now(); winner != s.entry; time.Sleep(winnerLead / 4) {
		s.mu.Lock()
		if time.Since(begin) > winnerWaitMax {
			s.returnedAt = nil
		}
		at, hasReturned := s.returnedAt[winner.Name]
		isFree := s.returnedAt == nil || s.refusal() != nil
		s.mu.Unlock()
		if isFree || hasReturned && time.Since(at) >= winnerLead {
			return
		}
	}
}
