package gearmesh

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"gearmesh.invalid/sdk/go/internal/pb"
)

func TestTheClientsOfALostNodeSpread(t *testing.T) {
	successors := map[string]bool{}
	for range 64 {
		for _, n := range newPool(t.Context(), &settings{addresses: []string{"a", "b", "c"}}).nodes {
			if n.address == "a" {
				successors[n.next.address] = true
			}
		}
	}
	if len(successors) != 2 {
		t.Fatalf("all clients continue at %v", successors)
	}
}

// busyPort serves its first connection only when the second one arrives, and never a later one.
type busyPort struct {
	net.Listener
	queue []net.Conn
}

func (l *busyPort) Accept() (net.Conn, error) {
	for {
		next, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.queue = append(l.queue, next); len(l.queue) == 2 {
			return l.queue[0], nil
		}
	}
}

func TestAQueuedHandshakeKeepsItsPlace(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		w.Write(make([]byte, prefixBytes))
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	}))
	server.Listener, server.EnableHTTP2 = &busyPort{Listener: server.Listener}, true
	server.StartTLS()
	defer server.Close()
	config := server.Client().Transport.(*http.Transport).TLSClientConfig
	client, err := Connect(Config{Endpoints: []string{server.Listener.Addr().String()}, TLS: config})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.call(t.Context(), "JobService/CancelJob", new(pb.CancelJobRequest), new(pb.CancelJobResponse)); err != nil {
		t.Fatal(err)
	}
}

func TestTheCallsOfAHandlerEndWhenItsWorkerIsCutOff(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	client, err := Connect(Config{Endpoints: []string{silent.Addr().String()}, Timeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	w, ctx := NewWorker(client, WorkerConfig{Logger: slog.New(slog.DiscardHandler)}), t.Context()
	a := newAssignment(w, &pb.Assignment{LeaseToken: 1})
	a.live, a.started, w.running[1] = true, true, a
	a.ctx, a.cancel = context.WithCancelCause(ctx)
	w.sendQueue.dataBytes = 1 << 30
	large := &pb.Input{State: pb.JobState_JOB_STATE_SUCCEEDED, ResultBlob: &pb.Blob{Size: 1}}
	calls := map[string]func() error{
		"checkpoint": func() error { return a.SaveCheckpoint(ctx, 1) },
		"data":       func() error { return a.SendData(ctx, nil) },
		"result":     func() error { return a.predecessor(large).Result(ctx, new([]byte)) },
		"values":     func() error { return a.loadValues(ctx, &pb.JournalEntry{ValueId: new("v")}) },
		"step":       func() error { _, err := a.recordStep(new(pb.StepRecord)); return err },
		"inputs": func() (err error) {
			for _, err = range a.Predecessors(ctx) {
			}
			return err
		},
	}
	wrong := make(chan string)
	for name, call := range calls {
		go func() {
			if errors.Is(call(), ErrLeaseLost) {
				name = ""
			}
			wrong <- name
		}()
	}
	if first, err := silent.Accept(); err == nil {
		defer first.Close()
	}
	w.mu.Lock()
	w.doubtAll()
	w.mu.Unlock()
	for range calls {
		if name := <-wrong; name != "" {
			t.Errorf("%s has not returned ErrLeaseLost", name)
		}
	}
	if !a.live || !a.watched.observed.Load() {
		t.Error("expected that the lease is kept for a paused cluster, and that a success no longer counts")
	}
}
