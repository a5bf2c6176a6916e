package gearmesh

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"math/rand"
	"reflect"
	"strings"
	"testing"
	"testing/quick"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

func encodeExact(value any) (Payload, error) {
	content, lost, err := encode(value)
	if err == nil && lost != nil {
		err = lost
	}
	return content, err
}

func arrives[T any](value T) bool {
	var got T
	content, err := encodeExact(value)
	return err == nil && new(valueRules).decode(content, &got) == nil && reflect.DeepEqual(got, value)
}

func check(t *testing.T, property any) {
	t.Helper()
	if err := quick.Check(property, &quick.Config{Rand: rand.New(rand.NewSource(1))}); err != nil {
		t.Fatal(err)
	}
}

func TestValuesArriveWithTheBytesOfEncodingJSON(t *testing.T) {
	type order struct {
		ID    uint64
		Price *float64
		Text  string
		File  []byte
		Set   map[int8]struct{}
	}
	check(t, func(value order) bool {
		content, _ := encodeExact(value)
		plain, _ := json.Marshal(value)
		return arrives(value) && bytes.Equal(content.Data, plain)
	})
	check(t, func(id int64, small int32) bool {
		id = id | 1<<60 | 1
		id &^= 1 << 59
		loose := map[string]any{"ids": []any{id, float64(small), nil}, "id": id}
		return arrives(loose) && arrives(struct{ Any any }{id}) && arrives(struct{ Sum big.Int }{*big.NewInt(id)}) &&
			arrives(time.Unix(int64(small), 5).UTC())
	})
}

func TestALossIsReportedWithItsPath(t *testing.T) {
	for _, lossy := range []any{"\xff", math.NaN(), math.Inf(1), errors.New("e"), struct{ id int }{1}, bytes.NewBufferString("x"), 1i} {
		check(t, func(way [4]uint8) bool {
			value, path := lossy, ""
			for _, step := range way {
				value = []any{[]any{1, value}, map[string]any{"k": value}, &struct{ F any }{value}}[step%3]
				path = []string{"[1]", `["k"]`, ".F"}[step%3] + path
			}
			_, err := encodeExact(value)
			return err != nil && strings.HasPrefix(err.Error(), strings.TrimPrefix(path, ".")+": ")
		})
	}
	if _, err := encodeExact(map[string]big.Int{"a": *big.NewInt(1)}); err == nil || !strings.Contains(err.Error(), "use *big.Int") {
		t.Fatal(err)
	}
	cycle := map[string]any{}
	cycle["a"], cycle["b"] = cycle, cycle
	if _, err := encodeExact(cycle); err == nil {
		t.Fatal("a cycle was accepted")
	}
}

func TestNoRejectionDependsOnAnotherField(t *testing.T) {
	type cache struct{ hits int }
	type page struct {
		cache
		Sum          big.Int
		Other, Cause any
	}
	f := Function[page, int]("f")
	for _, other := range []any{nil, map[string]int{}, "\xff"} {
		value := page{cache{1}, *big.NewInt(7), other, nil}
		if s := f.Submission(value); s.err != nil || !bytes.Contains(s.Payload.Data, []byte(`"Sum":7`)) {
			t.Errorf("%q: %s, %v", other, s.Payload.Data, s.err)
		}
		value.Cause = errors.New("e")
		if err := f.Submission(value).err; err == nil || !strings.HasPrefix(err.Error(), "input: Cause: ") {
			t.Errorf("%q: %v", other, err)
		}
	}
}

func TestRetryAfterNilNamesTheCure(t *testing.T) {
	if got := outcomeOf(RetryAfter(time.Second, nil), nil, false); !strings.Contains(got.Error.Message, "RetryOnError") {
		t.Error(got)
	}
	got := outcomeOf(RetryOnError(time.Second, errors.New("e")), nil, false)
	if RetryOnError(time.Second, nil) != nil || got.RetryAfter.AsDuration() != time.Second {
		t.Error(got)
	}
}

func TestARowTakesEachCondition(t *testing.T) {
	for on := OnSuccess; on <= OnUndo; on++ {
		row, err := Function[int, int]("f").Submission(1, AfterGroup(on, "g")).row(new(valueRules))
		if err != nil || !strings.Contains(row[4].(string), `"on":`) {
			t.Error(row, err)
		}
	}
}

func TestAFailureNeverBecomesAnotherOutcome(t *testing.T) {
	for err, retryable := range map[error]bool{
		RetryAfter(time.Second, nil):                       true,
		Permanent(ErrRelease):                              false,
		errors.Join(Snooze(0), Permanent(errors.New("e"))): false,
	} {
		if got := outcomeOf(err, nil, false); got.Kind != pb.OutcomeKind_OUTCOME_KIND_FAIL || got.Retryable != retryable {
			t.Errorf("%v: %v", err, got)
		}
	}
}

func TestPermanentKeepsASuccess(t *testing.T) {
	if err := Permanent(nil); err != nil {
		t.Fatal(err)
	}
}

type meeting struct {
	time.Time
	Room string
}

type ownMeeting meeting

func (m ownMeeting) MarshalJSON() ([]byte, error) { return json.Marshal([]any{m.Time, m.Room}) }

type stamped[T any] struct {
	time.Time
	Value T
}

func (s *stamped[T]) MarshalJSON() ([]byte, error) { return json.Marshal([]any{s.Time, s.Value}) }

func TestFieldsBesideAnEmbeddedTime(t *testing.T) {
	m := meeting{time.Now(), "A"}
	for path, value := range map[string]any{"Room": m, "[0].Room": []*meeting{&m}, "F.Room": struct{ F any }{struct{ meeting }{m}}} {
		if _, err := encodeExact(value); err == nil || !strings.HasPrefix(err.Error(), path+": ") {
			t.Errorf("%s: %v", path, err)
		}
	}
	for _, value := range []any{nil, ownMeeting(m), new(ownMeeting(m)), &stamped[int]{m.Time, 1}, struct{ time.Time }{m.Time}, (*meeting)(nil)} {
		if _, err := encodeExact(value); err != nil {
			t.Errorf("%T: %v", value, err)
		}
	}
}

func TestEachLookAtAContextIsObserved(t *testing.T) {
	for i, look := range []func(context.Context){
		func(ctx context.Context) { _ = context.Cause(ctx) },
		func(ctx context.Context) { context.AfterFunc(ctx, func() {}) },
		func(ctx context.Context) { _, cancel := context.WithTimeout(ctx, time.Hour); cancel() },
	} {
		ctx := &watchedContext{Context: t.Context()}
		if look(ctx); !ctx.observed.Load() {
			t.Error(i)
		}
	}
}
