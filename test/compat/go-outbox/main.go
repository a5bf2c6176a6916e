// Submits the same jobs directly and in transactions of each driver. go-outbox.test.ts compares them.
package main

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"

	gearmesh "gearmesh.invalid/sdk/go"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	ctx, url := context.Background(), os.Getenv("GEARMESH_OUTBOX_URL")
	client := must(gearmesh.Connect(gearmesh.Config{}))
	first := must(gearmesh.Function[int, int]("first").Submit(ctx, client, 1))
	later := time.Now().Add(time.Hour).In(time.FixedZone("", 3600))
	jobs := []struct {
		input   any
		options []gearmesh.Option
	}{
		{struct{}{}, nil},
		{[]byte{0, 255}, []gearmesh.Option{gearmesh.AtMostOnce(), gearmesh.At(later), gearmesh.IdempotencyKey("i")}},
		{map[string]any{"id": 1<<60 + 1, "text": "Zoë'\x00"}, []gearmesh.Option{
			gearmesh.Key("acme"), gearmesh.Priority(gearmesh.High), gearmesh.Metadata("a", "b"), gearmesh.StartDeadline(later),
			gearmesh.Retry(gearmesh.RetryPolicy{InitialBackoff: time.Minute, Jitter: -1}), gearmesh.RunTimeout(time.Minute),
			gearmesh.Retention(0), gearmesh.After(gearmesh.OnEnd, first.ID), gearmesh.InGroup("all"),
		}},
		{"old", []gearmesh.Option{gearmesh.Debounce("d", time.Hour, 2*time.Hour)}},
		{"new", []gearmesh.Option{gearmesh.Debounce("d", time.Hour, 2*time.Hour)}},
	}
	must(client.CreateGroup(ctx, gearmesh.GroupConfig{ID: "all"}))
	insert := func(name string, tx gearmesh.Tx) {
		for _, job := range jobs {
			check(gearmesh.Function[any, any](name).SubmitTx(ctx, client, tx, job.input, job.options...))
		}
	}
	for _, job := range jobs {
		must(gearmesh.Function[any, any]("direct").Submit(ctx, client, job.input, job.options...))
	}
	db := must(sql.Open("pgx", url))
	for name, end := range map[string]func(*sql.Tx) error{"sql": (*sql.Tx).Commit, "undone": (*sql.Tx).Rollback} {
		tx := must(db.Begin())
		insert(name, gearmesh.SQL(tx))
		check(end(tx))
	}
	for _, mode := range []string{"cache_statement", "simple_protocol"} {
		tx := must(must(pgx.Connect(ctx, url+"?default_query_exec_mode="+mode)).Begin(ctx))
		insert(mode, gearmesh.Pgx(tx))
		check(tx.Commit(ctx))
	}
	for _, outside := range []gearmesh.Tx{gearmesh.SQL(db), gearmesh.SQL(must(db.Conn(ctx))), gearmesh.Pgx(must(pgx.Connect(ctx, url)))} {
		for _, err := range []error{gearmesh.Function[int, int]("undone").SubmitTx(ctx, client, outside, 1), outside.CloseGroup(ctx, "all")} {
			if !errors.Is(err, gearmesh.ErrInvalidField) {
				log.Panicf("without a transaction: %v", err)
			}
		}
	}
	tx := must(db.Begin())
	check(gearmesh.SQL(tx).CloseGroup(ctx, "all"))
	check(tx.Commit())
}
