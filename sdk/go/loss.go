package gearmesh

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
)

// lossKind orders losses from the mildest to the worst.
type lossKind int

const (
	// altered content arrives with replaced characters.
	altered lossKind = iota
	// gone content does not arrive at all.
	gone
	// unwritable content makes json.Marshal fail.
	unwritable
	tooDeep
)

// loss is a part of a value that JSON cannot carry. Nil stands for none.
type loss struct {
	kind          lossKind
	path, problem string
}

func newLoss(kind lossKind, format string, values ...any) *loss {
	return &loss{kind: kind, problem: fmt.Sprintf(format, values...)}
}

func (l *loss) Error() string {
	if l.path == "" {
		return l.problem
	}
	return strings.TrimPrefix(l.path, ".") + ": " + l.problem
}

// below puts a field, an index or a key before the path.
func (l *loss) below(format string, parent any) *loss {
	l.path = fmt.Sprintf(format, parent) + l.path
	return l
}

func (l *loss) exceeds(other *loss) bool { return l != nil && (other == nil || l.kind > other.kind) }
func (l *loss) isGone() bool             { return l != nil && l.kind == gone }
func (l *loss) endsSearch() bool         { return l != nil && l.kind == tooDeep }

// warningsMax bounds the memory if the names of functions come from data.
const warningsMax = 1000

// valueRules applies [Config.StrictValues] and [Config.FloatNumbers].
type valueRules struct {
	strict, floatNumbers bool

	mu     sync.Mutex
	warned map[[3]string]bool
}

// tolerate returns a loss as an error with StrictValues, and logs it otherwise. Paths and attributes can contain data, so other ones
// cause no further warning.
func (r *valueRules) tolerate(lost *loss, log *slog.Logger, function, part string, attributes ...any) error {
	if lost == nil {
		return nil
	}
	if r.strict {
		return lost
	}
	key := [3]string{function, part, lost.problem}
	r.mu.Lock()
	isNew := !r.warned[key] && len(r.warned) < warningsMax
	if isNew {
		r.warned[key] = true
	}
	r.mu.Unlock()
	if isNew {
		log.Warn("gearmesh: continuing with a changed "+part, append([]any{"function", function, "loss", lost.Error()}, attributes...)...)
	}
	return nil
}

// tolerate judges a loss in a value that a handler has produced.
func (a *Assignment) tolerate(lost *loss, part string, attributes ...any) error {
	return a.worker.client.values.tolerate(lost, a.worker.log, a.wire.Function, part, attributes...)
}
