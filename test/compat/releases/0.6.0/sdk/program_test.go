// An assistant with a stop button: the functions that release 0.6.0 adds to the Go SDK. Later versions compile and run it as it stands.
// GEARMESH_TEST_PROGRAM names the program gearmesh.
package assistant

import (
	"context"
	"fmt"
	"testing"
	"time"

	gm "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

var (
	Search    = gm.Function[string, string]("search")
	Assistant = gm.Function[string, string]("assistant")
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func assist(ctx context.Context, job *gm.Job[string]) (string, error) {
	var question, reason string
	if _, err := gm.Receive(ctx, "question", time.Hour, &question, "asked"); err != nil {
		return "", err
	}
	winner, err := gm.Race(ctx, "answer",
		func(ctx context.Context) error {
			_, err := Search.Call(ctx, "search", question)
			return err
		},
		func(ctx context.Context) error {
			_, err := gm.Receive(ctx, "stop", time.Hour, &reason, "stopped")
			return err
		})
	return fmt.Sprintf("%s %d %s", job.Input, winner, reason), err
}

func TestWithCluster(t *testing.T) {
	client := gearmeshtest.StartNode(t).Client
	worker := gm.NewWorker(client, gm.WorkerConfig{})
	Assistant.Handle(worker, assist, gm.HandleDurable())
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error)
	go func() { stopped <- worker.Run(ctx) }()
	defer func() { stop(); <-stopped }()

	send := func(name, value, id string, want gm.Disposition) *gm.Ticket[string] {
		ticket := must(Assistant.SendOrStart(ctx, client, "hello", name, value, id, gm.UniqueKey("ada")))
		if ticket.Disposition != want {
			t.Errorf("%s: got %v, want %v", name, ticket.Disposition, want)
		}
		return ticket
	}
	job := send("asked", "why", "first", gm.Created)
	send("asked", "why", "first", gm.SameID)
	send("stopped", "enough", "", gm.Coalesced)
	if got := must(job.Result(ctx)); got != "hello 1 enough" {
		t.Errorf("got %q", got)
	}
}
