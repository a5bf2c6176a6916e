package gearmesh_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

// program returns the branches that it has taken.
type program = func(context.Context) (string, error)

// programOf returns a random program of steps, races and errors. act is a step with an effect that shows the text.
func programOf(random *rand.Rand, act func(ctx context.Context, name, text string) error, name string, depth int) program {
	kind, wait := random.IntN(15), time.Duration(random.IntN(80))*time.Second
	if depth == 0 {
		return func(ctx context.Context) (string, error) {
			switch kind % 5 {
			case 0:
				return name, act(ctx, name, name)
			case 1:
				return name, do(ctx, name, soldOut)
			case 2:
				return name, gearmesh.Sleep(ctx, name, wait)
			case 3:
				_, err := count.Call(ctx, name, kind)
				return name, err
			}
			return gearmesh.WaitSignal(ctx, name, wait, nil, "soon")
		}
	}
	parts := []program{programOf(random, act, name+"a", depth-1), programOf(random, act, name+"b", depth-1)}
	return func(ctx context.Context) (text string, err error) {
		var texts [2]string
		branch := func(i int) part {
			return func(ctx context.Context) (err error) { texts[i], err = parts[i](ctx); return err }
		}
		switch kind % 3 {
		case 0:
			err = errors.Join(branch(0)(ctx), branch(1)(ctx))
		case 1:
			err = gearmesh.Parallel(ctx, branch(0), branch(1))
		default:
			var winner int
			if winner, err = gearmesh.Race(ctx, name+"?", branch(0), branch(1)); winner >= 0 {
				texts[1-winner] = "lost"
			}
		}
		text = fmt.Sprint(texts, codeOf(err))
		return text, act(ctx, name, text)
	}
}

// Goroutines can give two runs different winners. Each run must agree with its own effects.
func TestStepsOfRandomProgramsKeepTheirBranches(t *testing.T) {
	first, _ := strconv.Atoi(os.Getenv("TEST_LONG"))
	for seed := first; seed < first+60+min(first, 1)*2_000; seed++ {
		var effects sync.Map
		act := func(ctx context.Context, name, text string) error {
			err := do(ctx, name, func(context.Context) error {
				if _, isRepeated := effects.LoadOrStore(name, text); !isRepeated && (seed+len(text))%2 == 0 {
					return errors.New("the attempt ends between an effect and its record")
				}
				return nil
			})
			if before, _ := effects.Load(name); err == nil && before != text {
				t.Errorf("seed %d, step %s: %s, then %s", seed, name, before, text)
			}
			return err
		}
		run := programOf(rand.New(rand.NewPCG(uint64(seed), 0)), act, "s", 3)
		report := gearmeshtest.RunSteps(t, gearmesh.Function[int, string]("f", gearmesh.Attempts(100)),
			func(ctx context.Context, _ *gearmesh.Job[int]) (string, error) { return run(ctx) }, gearmeshtest.Attempt[int]{},
			gearmeshtest.Signal("soon", 15*time.Second, nil), gearmeshtest.ChildDuration(count, 23*time.Second),
			gearmeshtest.Child(count, func(n int) (int, error) { return 0, []error{nil, soldOut(t.Context())}[n%2] }))
		end, _ := effects.Load("s")
		equal(t, []any{seed, report.Err, report.Result}, []any{seed, nil, end})
	}
}
