package gearmesh

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Tx is a transaction of PostgreSQL whose database has the table of the outbox. [SQL] and [Pgx] create it. A pool, or a
// connection without an open transaction, is rejected with [ErrInvalidField] at its use.
type Tx struct {
	// Table is NAME or SCHEMA.NAME. Default: gearmesh_outbox.
	Table string
	exec  func(ctx context.Context, query string, values []any) error
}

// SQL wraps a *sql.Tx, or another value with its method ExecContext.
func SQL(tx interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}) Tx {
	return txOf(tx.ExecContext)
}

// Pgx wraps a pgx.Tx, or another value with its method Exec.
func Pgx[Tag any](tx interface {
	Exec(context.Context, string, ...any) (Tag, error)
}) Tx {
	return txOf(tx.Exec)
}

func txOf[Result any](exec func(context.Context, string, ...any) (Result, error)) Tx {
	return Tx{exec: func(ctx context.Context, query string, values []any) error {
		_, err := exec(ctx, query, values...)
		return err
	}}
}

var tableName = regexp.MustCompile(`^([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,49}$`)

const noTransaction = "Tx: has no open transaction; wrap the result of Begin, not a pool"

// insert first sets a variable that ends with its transaction. Without that variable, the insertion fails by casting noTransaction, so
// the check holds for any driver. Each value is declared as text, which all drivers and their query modes pass unchanged.
func (tx Tx) insert(ctx context.Context, values ...any) error {
	table := cmp.Or(tx.Table, "gearmesh_outbox")
	var c converter
	c.need(tx.exec != nil, "Tx", "the result of gearmesh.SQL or gearmesh.Pgx")
	c.need(tableName.MatchString(table), "Tx.Table", `NAME or SCHEMA.NAME of a-z, 0-9 and "_", with a NAME of up to 50 characters`)
	if c.err != nil {
		return newError(ErrInvalidField, "%w", c.err)
	}
	query := "INSERT INTO " + table + " (function, key, payload, payload_bytes, options) " +
		"SELECT $1::text, nullif($2::text, ''), nullif($3::text, '')::json, decode(nullif($4::text, ''), 'base64'), $5::text::jsonb " +
		"WHERE coalesce(nullif(current_setting('gearmesh.in_transaction', true), ''), '" + noTransaction + "')::boolean"
	err := tx.exec(ctx, "SELECT set_config('gearmesh.in_transaction', 'on', true)", nil)
	if err == nil {
		err = tx.exec(ctx, query, values)
	}
	if err != nil && strings.Contains(err.Error(), `"`+noTransaction+`"`) {
		return newError(ErrInvalidField, noTransaction)
	} else if err != nil {
		return fmt.Errorf("gearmesh: insert into %s (the table of `gearmesh outbox schema`): %w", table, err)
	}
	return nil
}

// SubmitTx inserts a job into the outbox, without a call to the cluster. If the transaction commits, `gearmesh outbox relay` submits
// the job in its own namespace, and chooses the id. A job that no cluster would accept is rejected with [ErrInvalidField] before
// the insert, so the transaction remains usable.
func (d *Definition[In, Out]) SubmitTx(ctx context.Context, client *Client, tx Tx, input In, options ...Option) error {
	insert := func(ctx context.Context, jobs []*Submission) ([]SubmitResult, error) {
		for _, job := range jobs {
			values, err := job.row()
			if err == nil {
				err = tx.insert(ctx, values...)
			}
			if err != nil {
				return slices.Repeat([]SubmitResult{{Err: err}}, len(jobs)), err
			}
			if client.recorder != nil {
				client.recorder.Submit(job, client.ids.next())
			}
		}
		return make([]SubmitResult, len(jobs)), nil
	}
	results, err := client.throughMiddleware(ctx, []*Submission{d.Submission(input, options...)}, insert)
	if err != nil {
		return err
	}
	return results[0].Err
}

// CloseGroup closes a group through the outbox, after the members that [Definition.SubmitTx] has inserted before.
func (tx Tx) CloseGroup(ctx context.Context, groupID string) error {
	var c converter
	if c.name("groupID", c.text("groupID", groupID), true); c.err != nil {
		return newError(ErrInvalidField, "%w", c.err)
	}
	return tx.insert(ctx, groupID, "", "", "", `{"closeGroup": true}`)
}
