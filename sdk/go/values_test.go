package gearmesh

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/quick"
	"time"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
)

func arrives[T any](value T) bool {
	var got T
	content, err := encode(value, anyLanguage)
	return err == nil && decode(content, &got) == nil && reflect.DeepEqual(got, value)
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
		content, _ := encode(value, anyLanguage)
		plain, _ := json.Marshal(value)
		return arrives(value) && bytes.Equal(content.Data, plain)
	})
	check(t, func(id int64, small int32) bool {
		id = id | 1<<60 | 1
		id &^= 1 << 59
		loose := map[string]any{"ids": []any{id, float64(small), nil}, "id": id}
		return arrives(loose) && arrives[any](int64(1<<60)) && arrives(struct{ Any any }{id}) && arrives(struct{ Sum big.Int }{*big.NewInt(id)}) &&
			arrives(time.Unix(int64(small), 5).UTC())
	})
}

func TestALossIsReportedWithItsPath(t *testing.T) {
	for _, lossy := range []any{"\xff", math.NaN(), math.Inf(1), errors.New("e"), money{"EUR", 1}, bytes.NewBufferString("x"), 1i, time.Second} {
		check(t, func(way [4]uint8) bool {
			value, path := lossy, ""
			for _, step := range way {
				value = []any{[]any{1, value}, map[string]any{"k": value}, &struct{ F any }{value}}[step%3]
				path = []string{"[1]", `["k"]`, ".F"}[step%3] + path
			}
			_, err := encode(value, anyLanguage)
			return err != nil && regexp.MustCompile(`^`+regexp.QuoteMeta(strings.TrimPrefix(path, "."))+`(\.\w+)?: `).MatchString(err.Error())
		})
	}
	if _, err := encode(map[string]big.Int{"a": *big.NewInt(1)}, anyLanguage); err == nil || !strings.Contains(err.Error(), "*big.Int") {
		t.Fatal(err)
	}
	cycle := map[string]any{}
	cycle["a"], cycle["b"] = cycle, cycle
	if _, err := encode(cycle, anyLanguage); err == nil {
		t.Fatal("a cycle was accepted")
	}
}

type money struct {
	Currency string
	cents    int
}

func TestOnlyContentIsALoss(t *testing.T) {
	type wait time.Duration
	type page struct {
		Sum   big.Int
		Pause wait
		Price money
		Job   *pb.JobError
		Text  string
		hits  int `json:"-"`
		mu    *sync.Mutex
	}
	used := &pb.JobError{Code: "E"}
	proto.Size(used)
	content, err := encode(page{*big.NewInt(7), 5, money{Currency: "EUR"}, used, "\uFFFD", 1, new(sync.Mutex)}, anyLanguage)
	if err != nil || !bytes.Contains(content.Data, []byte(`"Sum":7`)) {
		t.Errorf("%s, %v", content.Data, err)
	}
	if _, err := encode([]money{{"EUR", 500}}, sameHandler); err == nil || !strings.HasPrefix(err.Error(), "[0].cents: ") {
		t.Error(err)
	}
	if _, err := encode(struct{ Pause time.Duration }{}, anyLanguage); err == nil {
		t.Error("a duration of zero was accepted")
	}
}

func TestAReaderRejectsWhatItWouldDrop(t *testing.T) {
	type order struct {
		Prices map[string][]*money `json:"prices"`
		Secret struct{ text string }
		Point  [2]int
		Text   string
		Note   string
		note   string
		hits   int `json:"-"`
	}
	for text, problem := range map[string]string{
		`{"prices":{"a":[null,{"cents":500}]}}`: "prices.a[1].cents: ",
		`{"Secret":{"value":"s"}}`:              "Secret.value: ",
		`{"Point":[1,2,3]}`:                     "Point: expected 2 elements",
		`{"Text":"\ud83d"}`:                     "a string is not valid",
		`{"Text":"\uDE00\ud83d\ude00"}`:         "a string is not valid",
		"{\"Text\":\"\xff\"}":                   "a string is not valid",
		`{"Text":"\ud83d\ude00 \\ud83d","note":"n","hits":1,"new":1,"Secret":{},"Point":[1,2]}`: "<nil>",
	} {
		if err := unmarshal([]byte(text), &order{note: "", hits: 0}); !strings.HasPrefix(fmt.Sprint(err), problem) {
			t.Errorf("%s: %v", text, err)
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
		row, err := Function[int, int]("f").Submission(1, AfterGroup(on, "g")).row()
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
		if _, err := encode(value, anyLanguage); err == nil || !strings.HasPrefix(err.Error(), path+": ") {
			t.Errorf("%s: %v", path, err)
		}
	}
	for _, value := range []any{nil, ownMeeting(m), new(ownMeeting(m)), &stamped[int]{m.Time, 1}, struct{ time.Time }{m.Time}, (*meeting)(nil)} {
		if _, err := encode(value, anyLanguage); err != nil {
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
