package gearmesh

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// Patched records its answer as a marker. Code that never asks for a marker with the answer true is either older than the patch, and
// would repeat its work in the old way, or the finished patch was removed from it. Only the latter takes the guarded step,
// which began directly after the marker. Later deploys may add and remove the steps after that one.
const (
	oldCode, newCode = `{"patched":false}`, `{"patched":true}`
	// An action can have effects before it is recorded, so the first one after a marker is announced in the order, with this prefix.
	announcedPrefix = "\n"
	// replayPause is the time without a replayed step after which no other goroutine is expected to ask for a marker.
	replayPause = 250 * time.Millisecond
)

// Patched guards new code. It returns false if the job had passed this point before the call was deployed. The answer is recorded as a
// step. After true, a worker with the old code leaves the job to others.
func Patched(ctx context.Context, name string) bool {
	b, entry, err := decision(ctx, name)
	if err != nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if entry != nil {
		b.mustAnnounce = b.mustAnnounce || string(entry.Value) == newCode && entry == b.steps[len(b.steps)-1]
		return string(entry.Value) == newCode
	}
	isNew := !slices.ContainsFunc(b.steps[b.next:], func(later *pb.JournalEntry) bool {
		_, hasBegun := b.active[later.Name]
		return !hasBegun && string(later.Value) != oldCode
	})
	b.mustAnnounce = b.mustAnnounce || isNew
	b.queued = append(b.queued, &pb.StepRecord{Kind: pb.EntryKind_ENTRY_KIND_RUN, Name: name, Value: fmt.Appendf(nil, `{"patched":%t}`, isNew)})
	return isNew
}

func announcedIn(order [][]byte) (names []string) {
	for _, part := range order {
		var events []any
		json.Unmarshal(part, &events)
		for _, event := range events {
			if text, _ := event.(string); strings.HasPrefix(text, announcedPrefix) {
				names = append(names, text[len(announcedPrefix):])
			}
		}
	}
	return names
}

// isRetired is true if the handler has begun the guarded steps of the marker at this position, and the branch is not beside them. It
// needs the mutex.
func (b *branch) isRetired(at int) bool {
	first, isLast := -1, true
	var guarded []string
	for position := at + 1; position < len(b.steps); position++ {
		switch entry := b.steps[position]; {
		case string(entry.Value) == newCode:
			isLast = false
		case string(entry.Value) == oldCode:
		case isLast && slices.Contains(b.announced, entry.Name):
			guarded = append(guarded, entry.Name)
		case first < 0:
			first = position
		}
	}
	for _, name := range b.announced {
		if isLast && b.stored[name] == nil {
			return false
		}
	}
	// The steps of a parallel branch can be recorded before an announced action.
	if guarded == nil {
		return first >= 0 && b.seen[b.steps[first].Name] && b.next > first
	}
	return !slices.ContainsFunc(guarded, func(name string) bool { return !b.seen[name] }) && (b.next > b.positions[guarded[0]] || b.next < at)
}

// unknownPatch returns the first marker that the handler has not asked for, unless it has begun all later steps. isPassed is true if
// it has come that far. It needs the mutex.
func (b *branch) unknownPatch() (name string, isPassed bool) {
	isPassed = true
	isMissing := slices.ContainsFunc(b.announced, func(step string) bool { return !b.seen[step] })
	for at, entry := range b.steps {
		switch isSeen := b.seen[entry.Name]; {
		case string(entry.Value) == newCode && !isSeen && name == "" && !b.isRetired(at):
			name = entry.Name
		case string(entry.Value) == newCode || string(entry.Value) == oldCode:
		case name == "":
			isPassed = isSeen
		default:
			isPassed, isMissing = isPassed || isSeen, isMissing || !isSeen
		}
	}
	if name == "" || !isMissing {
		return "", false
	}
	return name, isPassed
}

// leave returns a snooze if the job needs a worker that knows one of its patches.
func (b *branch) leave() error {
	if !b.hasMarker {
		return nil
	}
	for count, quiet := -1, time.Now(); ; time.Sleep(winnerLead) {
		b.mu.Lock()
		name, isPassed := b.unknownPatch()
		if count != len(b.seen) || slices.ContainsFunc(b.steps, func(e *pb.JournalEntry) bool { return b.active[e.Name] && e.EndedAt != nil }) {
			count, quiet = len(b.seen), time.Now()
		}
		b.mu.Unlock()
		if name != "" && time.Since(quiet) < replayPause {
			continue
		}
		if !isPassed {
			return nil
		}
		s := &step{branch: b, record: &pb.StepRecord{Name: name}}
		s.notify("the job has taken this patch, so it waits for a worker whose code calls Patched for it")
		return Snooze(min(time.Second<<min(b.job.wire.Snoozes, 6), time.Minute))
	}
}

// prepare stores what must precede the effects of the step. It returns the end of the attempt, if there is one.
func (s *step) prepare() error {
	if s.entry == nil {
		s.stop(s.leave())
	}
	if err := s.storeQueued(); err != nil || s.entry != nil {
		return err
	}
	s.mu.Lock()
	announces := s.mustAnnounce && s.record.Kind == pb.EntryKind_ENTRY_KIND_RUN
	s.mustAnnounce = false
	s.mu.Unlock()
	if !announces || slices.Contains(s.announced, s.record.Name) {
		return nil
	}
	order, _ := json.Marshal([]string{announcedPrefix + s.record.Name})
	if _, err := s.write(&pb.StepRecord{Order: order}); err != nil {
		return s.stop(inStep(s.record.Name, err))
	}
	return nil
}
