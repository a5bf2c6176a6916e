package gearmesh

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestDurationWarnsOnce(t *testing.T) {
	type wait time.Duration
	type quiet struct {
		At      time.Time
		Own     wait
		Skipped time.Duration `json:"-"`
		Next    *quiet
	}
	type loud struct {
		Steps []struct{ Pause *time.Duration }
	}
	checkedTypes.Clear()
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, nil))
	for range 2 {
		warnOfDuration[quiet](log, "f")
		warnOfDuration[any](log, "f")
		warnOfDuration[loud](log, "f")
	}
	if text := out.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "loud.Steps.Pause") {
		t.Fatal(text)
	}
}
