package gearmesh

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// callThrough sends a unary call to a proxy. refuse returns the HTTP status for a request, or 0 for the answer of a node.
func callThrough(t *testing.T, config Config, refuse func(*http.Request) int) *Error {
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status := refuse(r); status != 0 {
			w.WriteHeader(status)
			return
		}
		w.Header().Set("Content-Type", "application/grpc")
		w.Write(make([]byte, prefixBytes))
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	}))
	proxy.Config.Protocols = new(http.Protocols)
	proxy.Config.Protocols.SetUnencryptedHTTP2(true)
	proxy.Start()
	defer proxy.Close()
	config.Endpoints = []string{proxy.Listener.Addr().String()}
	client, err := Connect(config)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	return client.call(t.Context(), "JobService/CancelJob", new(pb.CancelJobRequest), new(pb.CancelJobResponse))
}

func TestPermanentHTTPStatusesHaveAnUnknownOutcome(t *testing.T) {
	for status, reason := range map[int]Reason{401: ErrUnauthenticated, 403: ErrPermissionDenied, 404: ErrWrongState, 413: ErrPayloadTooLarge} {
		err := callThrough(t, Config{Timeout: time.Hour}, func(*http.Request) int { return status })
		if err == nil || err.Reason != reason || !err.OutcomeUnknown {
			t.Errorf("status %d: got %#v", status, err)
		}
	}
}

func TestCallsAreRepeatedAfterOtherHTTPStatusesAndWithTheNextToken(t *testing.T) {
	var tokens atomic.Int32
	next := func(context.Context) (string, error) { return fmt.Sprint(tokens.Add(1)), nil }
	for _, status := range []int32{200, 400, 401, 408, 429, 502} {
		var once atomic.Int32
		once.Store(status)
		if err := callThrough(t, Config{Timeout: time.Hour, TokenFunc: next}, func(*http.Request) int { return int(once.Swap(0)) }); err != nil {
			t.Errorf("status %d: %v", status, err)
		}
	}
}

func TestCallsSendATimeLimitThatFitsTheHeader(t *testing.T) {
	for timeout, want := range map[time.Duration]string{2 * time.Hour: `^\d{7}m$`, 1000 * time.Hour: `^$`} {
		err := callThrough(t, Config{Timeout: timeout}, func(r *http.Request) int {
			if got := r.Header.Get("Grpc-Timeout"); !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("timeout %v: got %q", timeout, got)
			}
			return 0
		})
		if err != nil {
			t.Error(err)
		}
	}
}
