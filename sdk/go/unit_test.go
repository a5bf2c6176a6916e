package gearmesh

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// On a busy machine, a repeated submission would change the dispositions that the tests expect.
func init() { pingInterval, answerTimeout = time.Minute, time.Minute }

func randomBytes(random *rand.Rand, sizeMax int) []byte {
	data := make([]byte, random.IntN(sizeMax))
	for i := range data {
		data[i] = byte(random.Uint32())
	}
	return data
}

func TestMessagesSurviveAnySplitAndNoCutLooksComplete(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var wire []byte
		var sent []*pb.UploadPayloadRequest
		ends := []int{0}
		for range random.IntN(5) {
			sent = append(sent, &pb.UploadPayloadRequest{Data: randomBytes(random, 30)})
			wire, _ = appendMessage(wire, sent[len(sent)-1])
			ends = append(ends, len(wire))
		}
		cut := random.IntN(len(wire) + 1)
		reader := iotest.OneByteReader(bytes.NewReader(wire[:cut]))
		buffer, err := readMessage(reader, nil)
		read := 0
		for ; err == nil; read++ {
			message := new(pb.UploadPayloadRequest)
			if proto.Unmarshal(buffer, message) != nil || !proto.Equal(message, sent[read]) {
				t.Fatalf("message %d of %x differs", read, wire)
			}
			buffer, err = readMessage(reader, buffer)
		}
		if whole, exact := slices.BinarySearch(ends, cut); exact != (err == io.EOF) || exact && read != whole {
			t.Fatalf("%x cut at %d: %d messages, then %v", wire, cut, read, err)
		}
	}
	for _, prefix := range []string{"\x01\x00\x00\x00\x00", "\x00\xff\xff\xff\xff"} {
		if _, err := readMessage(strings.NewReader(prefix), nil); err == nil || !strings.Contains(err.Error(), "gRPC") {
			t.Errorf("%q: %v", prefix, err)
		}
	}
}

func TestFittedTextIsValidAndKeepsBothEnds(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 500 {
		text := "<" + strings.Repeat("😀", random.IntN(20)) + string(randomBytes(random, 60)) + ">"
		limit := 20 + random.IntN(100)
		if got := fitText(text, limit); !utf8.ValidString(got) || len(got) > limit || got[0] != '<' || got[len(got)-1] != '>' {
			t.Fatalf("fitText(%q, %d) = %q", text, limit, got)
		}
	}
}

func TestLogsAreSentAtTheirOffsets(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	w := NewWorker(nil, WorkerConfig{})
	a := newAssignment(w, &pb.Assignment{})
	a.live = true
	var whole string
	for range 40 {
		line := strings.Repeat("é😀", random.IntN(1<<random.IntN(15))) + "\n"
		a.Logf("%s", line)
		whole += line
		w.mu.Lock()
		if random.IntN(3) == 0 {
			a.log.sent = 0
		}
		sent := w.takeLog(a.log)
		w.mu.Unlock()
		if !utf8.ValidString(sent.Text) || whole[*sent.Offset:] != sent.Text || len(sent.Text) < min(len(line), logBytesKept-3) {
			t.Fatalf("%d bytes at offset %d of %d", len(sent.Text), *sent.Offset, len(whole))
		}
	}
}

func TestIDsAreULIDsWithTheTimeOfTheCluster(t *testing.T) {
	var source ids
	// The first characters of the example in the specification of ULID.
	source.observe(timestamppb.New(time.UnixMilli(1469918176385)))
	format, seen := regexp.MustCompile(`^01ARY[0-9A-HJKMNP-TV-Z]{21}$`), map[string]bool{}
	for range 1000 {
		id := source.next()
		if !format.MatchString(id) || seen[id] {
			t.Fatalf("%s is invalid or repeated", id)
		}
		seen[id] = true
	}
}

func clearEnvironment(t *testing.T) {
	for _, name := range []string{"ENDPOINT", "NAMESPACE", "TOKEN", "TOKEN_FILE", "TLS_CA", "CLIENT_CERT", "CLIENT_KEY"} {
		t.Setenv("GEARMESH_"+name, "")
	}
}

func TestTheNamespaceIsTheFieldOrElseTheVariable(t *testing.T) {
	clearEnvironment(t)
	t.Setenv("GEARMESH_NAMESPACE", "staging")
	for field, want := range map[string]string{"": "staging", "own": "own"} {
		if s, err := (Config{Endpoints: []string{"a:1"}, Namespace: field}).settings(); err != nil || s.namespace != want {
			t.Errorf("%q: %v, %v", field, s, err)
		}
	}
}

func TestASyntaxErrorQuotesNoContent(t *testing.T) {
	for data, want := range map[string]string{
		`{"a":secret}`: "invalid character at byte 6 looking for beginning of value",
		`'secret'`:     "invalid character at byte 1 looking for beginning of value",
		`1 secret`:     "invalid character at byte 3 after top-level value",
		`- 1`:          "invalid character at byte 2 in numeric literal",
		"\xff":         "invalid character at byte 1 looking for beginning of value",
		`["secret"`:    "unexpected end of JSON input",
	} {
		err := decode(Payload{Data: []byte(data)}, new(any))
		if _, ok := errors.AsType[*json.SyntaxError](err); !ok || err.Error() != want {
			t.Errorf("%q: %v", data, err)
		}
	}
}

func TestEndpoints(t *testing.T) {
	clearEnvironment(t)
	for given, want := range map[string]string{
		"":                                   "127.0.0.1:7730",
		" a:1 , [::1]:2,":                    "a:1 [::1]:2",
		"dns:///n1:7730,dns:7730":            "n1:7730 dns:7730",
		"ipv4:10.0.0.1:7730,10.0.0.2:7730\n": "10.0.0.1:7730 10.0.0.2:7730",
	} {
		t.Setenv("GEARMESH_ENDPOINT", given)
		if s, err := (Config{}).settings(); err != nil || strings.Join(s.addresses, " ") != want {
			t.Errorf("%q: %v, %v", given, s, err)
		}
	}
}

func TestInvalidVariablesAreNamed(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty")
	os.WriteFile(empty, []byte("# comment\n"), 0o600)
	secret := strings.Repeat("0a", 32)
	for _, c := range [][3]string{
		{"GEARMESH_ENDPOINT", "node1", "not host:port"},
		{"GEARMESH_ENDPOINT", "http://node1:7730", "not host:port"},
		{"GEARMESH_ENDPOINT", "node1:70000", "not host:port"},
		{"GEARMESH_ENDPOINT", "a:1 b:2", "not host:port"},
		{"GEARMESH_TOKEN", "Bearer " + secret, "without spaces"},
		{"GEARMESH_TOKEN_FILE", empty, "contains no token"},
		{"GEARMESH_TOKEN_FILE", secret, "may be a secret"},
		{"GEARMESH_TLS_CA", empty, "no certificate"},
		{"GEARMESH_TLS_CA", filepath.Dir(empty), "cannot read"},
		{"GEARMESH_CLIENT_CERT", empty, "both or neither"},
	} {
		clearEnvironment(t)
		t.Setenv(c[0], c[1])
		_, err := Connect(Config{})
		if text := fmt.Sprint(err); !strings.Contains(text, c[0]) || !strings.Contains(text, c[2]) || strings.Contains(text, secret) {
			t.Errorf("%s=%s: %v", c[0], c[1], err)
		}
		if _, err := (Config{Endpoints: []string{"a:1"}}).settings(); err != nil {
			t.Errorf("%s is read although Endpoints is set: %v", c[0], err)
		}
	}
}

func TestTokenFilesOfAnyEditorAreReadAgain(t *testing.T) {
	clearEnvironment(t)
	path := filepath.Join(t.TempDir(), "token")
	os.WriteFile(path, []byte("first"), 0o600)
	t.Setenv("GEARMESH_TOKEN_FILE", path)
	s, err := Config{}.settings()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range [][2]string{
		{"\ufeff# comment\r\n\r\n  a \r\nb", "a"},
		{"\xff\xfel\x00e\x00\r\x00\n\x00", "le"},
		{"\xfe\xff\x00b\x00e", "be"},
		{"", "be"},
	} {
		os.WriteFile(path, []byte(c[0]), 0o600)
		if token, _ := s.token(t.Context()); token != c[1] {
			t.Errorf("%q: %q", c[0], token)
		}
	}
}

func TestProxyExceptions(t *testing.T) {
	environment := map[string]string{"grpc_proxy": "http://proxy", "no_proxy": ".internal, 10.0.0.0/8,,node"}
	for address, want := range map[string]bool{"a.internal:1": false, "10.1.2.3:1": false, "node:1": false, "[::1]:1": false, "mynode:1": true, "11.0.0.1:1": true} {
		proxy, err := proxyFor(address, func(name string) string { return environment[name] })
		if err != nil || (proxy != nil) != want || want && proxy.Host != "proxy:80" {
			t.Errorf("%s: %v, %v", address, proxy, err)
		}
	}
}

type stackedError struct{ error }

func (stackedError) Format(s fmt.State, _ rune) { io.WriteString(s, "recorded stack") }

func TestCodesOfErrors(t *testing.T) {
	base := errors.New("broken")
	for _, c := range []struct {
		err, ended error
		want       string
	}{
		{base, nil, "ERROR true *errors.errorString"},
		{fmt.Errorf("load: %w", &fs.PathError{Err: base}), nil, "PathError true *fmt.wrapError\ncaused by *fs.PathError"},
		{&url.Error{Err: base}, nil, "url.Error true"},
		{errors.Join(base, &Failure{Code: "A\nB", Err: Permanent(base)}), nil, "A B false"},
		{stackedError{base}, nil, "ERROR true recorded stack"},
		{newError(ErrPayloadTooLarge, "large"), nil, "PAYLOAD_TOO_LARGE false"},
		{context.Canceled, &CancelledError{}, "CANCELLED false"},
		{base, context.DeadlineExceeded, "TIMEOUT true"},
	} {
		o := outcomeOf(c.err, c.ended, false)
		if got := fmt.Sprint(o.Error.Code, " ", o.Retryable, " ", o.Error.Stack); !strings.HasPrefix(got, c.want) {
			t.Errorf("%v: %q", c.err, got)
		}
	}
}

func TestRepeatedEventsAreReportedOnce(t *testing.T) {
	var seen []string
	f := follower{observe: func(e Event) { seen = append(seen, fmt.Sprint(e.Kind, e.Attempt, string(e.Data))) }}
	kind := func(name string, attempt uint32) *pb.JobEvent {
		return &pb.JobEvent{Kind: pb.JobEventKind(pb.JobEventKind_value["JOB_EVENT_KIND_"+name]), Attempt: attempt, Lease: new(uint64(attempt))}
	}
	data := func(attempt uint32, first uint64, chunks string) *pb.JobEvent {
		return &pb.JobEvent{Kind: pb.JobEventKind_JOB_EVENT_KIND_DATA, Attempt: attempt, Lease: new(uint64(attempt)), DataFirst: first, Data: bytes.Split([]byte(chunks), nil)}
	}
	for _, m := range []*pb.JobEvent{
		kind("ACCEPTED", 0), kind("STARTED", 1), data(1, 0, "x"), kind("ATTEMPT_FAILED", 1), kind("STARTED", 2), data(2, 0, "ab"),
		kind("ACCEPTED", 2), kind("ATTEMPT_FAILED", 1), kind("STARTED", 2), kind("DATA_GAP", 2), data(2, 1, "bc"),
		kind("QUEUED", 2), kind("STARTED", 3), data(3, 0, "d"), {Kind: 99}, kind("ENDED", 3),
	} {
		f.read(m)
	}
	want := "accepted0 started1 data1x attempt-failed1 started2 data2a data2b data2c queued2 started3 data3d ended3"
	if got := strings.ReplaceAll(strings.Join(seen, ","), " ", ""); got != strings.ReplaceAll(want, " ", ",") {
		t.Error(got)
	}
}

func TestRepeatedAttemptsAreToldApartByTheirLeases(t *testing.T) {
	var seen []string
	f := follower{observe: func(e Event) { seen = append(seen, cmp.Or(string(e.Data), string(e.Kind))) }}
	event := func(name string, attempt uint32, lease, first uint64, chunks string) *pb.JobEvent {
		kind := pb.JobEventKind(pb.JobEventKind_value["JOB_EVENT_KIND_"+name])
		return &pb.JobEvent{Kind: kind, Attempt: attempt, Lease: &lease, DataFirst: first, Data: bytes.Split([]byte(chunks), nil)}
	}
	failure := func(second int64) *pb.JobEvent {
		return &pb.JobEvent{Kind: pb.JobEventKind_JOB_EVENT_KIND_ATTEMPT_FAILED, Attempt: 1, FailedAt: timestamp(time.Unix(second, 0))}
	}
	for _, m := range []*pb.JobEvent{
		failure(1), event("STARTED", 2, 7, 0, ""), event("DATA", 2, 7, 0, "a"), event("QUEUED", 0, 0, 0, ""), event("DATA", 2, 7, 1, "b"),
		event("STARTED", 1, 8, 0, ""), event("DATA_GAP", 0, 7, 0, ""), event("DATA", 1, 8, 0, "c"),
		// Another node, after the end of the lease 8.
		failure(1), event("STARTED", 1, 9, 0, ""), event("DATA", 1, 9, 0, "d"), event("DATA", 1, 9, 0, "de"), failure(2),
	} {
		f.read(m)
	}
	if got := strings.Join(seen, " "); got != "attempt-failed started a queued b started gap c started d e attempt-failed" {
		t.Error(got)
	}
}

func TestOutcomesShareFramesWithinTheirSizeLimit(t *testing.T) {
	w := NewWorker(nil, WorkerConfig{Concurrency: 10})
	w.phase = phaseRunning
	for token := range uint64(10) {
		w.report(newAssignment(w, &pb.Assignment{LeaseToken: token}), &pb.JobOutcome{Result: make([]byte, 250_000)})
	}
	var got []string
	for w.hasNews() {
		frame := w.nextFrame()
		got = append(got, fmt.Sprint(len(frame.Outcomes), "/", frame.Credit))
	}
	if want := []string{"4/0", "4/0", "2/10"}; !slices.Equal(got, want) {
		t.Errorf("outcomes/credit of the frames: %v", got)
	}
}

func TestAHandlerAboveTheConcurrencyOfItsWorkerCausesAWarning(t *testing.T) {
	for jobs, warns := range map[int]bool{2: false, 3: true} {
		var log strings.Builder
		w := NewWorker(nil, WorkerConfig{Concurrency: 2, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		w.handle("f", []HandleOption{HandleConcurrency(jobs)}, nil)
		if strings.Contains(log.String(), "function=f handler=3 applies=2") != warns || !warns && log.Len() > 0 {
			t.Errorf("%d jobs: %q", jobs, log.String())
		}
	}
}

func TestABurstOfChunksKeepsItsSubscriptionAndItsBoundaries(t *testing.T) {
	s, f := &submitter{followed: map[uint64]*subscription{}, signal: make(chan struct{}, 1)}, &follower{observe: func(Event) {}}
	s.attach(1, &pending{waiting: true, submission: &Submission{follower: f}})
	chunk := func(number, lease, first uint64) *pb.FollowedEvent {
		event := &pb.JobEvent{Kind: pb.JobEventKind_JOB_EVENT_KIND_DATA, Lease: &lease, DataFirst: first, Data: [][]byte{{byte(first)}}}
		return &pb.FollowedEvent{Number: number, Event: event}
	}
	var events []*pb.FollowedEvent
	for i := range uint64(1000) {
		events = append(events, chunk(1, 7, i))
	}
	// Another job, a missing chunk and another lease each begin a new event.
	s.dispatch(append(events, chunk(2, 7, 1000), chunk(1, 7, 1000), chunk(1, 7, 1002), chunk(1, 8, 1003)))
	var sizes []int
	for len(f.subscription.events) > 0 {
		sizes = append(sizes, len((<-f.subscription.events).Data))
	}
	if s.followed[1] == nil || !slices.Equal(sizes, []int{1000, 1, 1, 1}) {
		t.Fatalf("subscription %v, sizes %v", s.followed[1], sizes)
	}
}
