package gearmesh_test

import (
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"

	gearmesh "gearmesh.invalid/sdk/go"
)

type mail struct {
	To string `json:"to"`
}

func (m mail) Validate() error {
	if !strings.Contains(m.To, "@") {
		return errors.New("to: expected an address")
	}
	return nil
}

var (
	send  = gearmesh.Function[mail, string]("send")
	echo  = gearmesh.Function[[]byte, []byte]("echo")
	count = gearmesh.Function[int, int]("count")
	ada   = mail{"ada@example.com"}
)

// must panics, because a call with two results cannot also pass the test.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %.300s, want %.300s", fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want))
	}
}

func contains(t *testing.T, got any, want string) {
	t.Helper()
	if text := fmt.Sprint(got); !strings.Contains(text, want) {
		t.Fatalf("%q does not contain %q", text, want)
	}
}

func is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func as[E error](t *testing.T, err error) E {
	t.Helper()
	found, ok := errors.AsType[E](err)
	if !ok {
		t.Fatalf("got %v, want a %T", err, found)
	}
	return found
}

func connect(t *testing.T, config gearmesh.Config) *gearmesh.Client {
	client := must(gearmesh.Connect(config))
	t.Cleanup(func() { client.Close() })
	return client
}

func logger(t *testing.T) *slog.Logger { return slog.New(slog.NewTextHandler(t.Output(), nil)) }
