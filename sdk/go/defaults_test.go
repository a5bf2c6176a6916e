package gearmesh_test

import (
	"context"
	"testing"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

func TestAHandlerRunsDespiteAnOptionThatNeedsAPayload(t *testing.T) {
	keyed := gearmesh.Function[int, int]("f", gearmesh.AtMostOnce(), func(s *gearmesh.Submission) { s.Key = string(s.Payload.Data[:1]) })
	key := func(_ context.Context, job *gearmesh.Job[int]) (int, error) { return len(job.Key), nil }
	equal(t, gearmeshtest.RunHandler(t, keyed, key, gearmeshtest.Attempt[int]{Input: 7}).Result, 1)
	equal(t, gearmeshtest.RunHandler(t, keyed, key, gearmeshtest.Attempt[int]{Input: 7, Number: 2}).Code, "INTERRUPTED")
}

func TestAHandlerOfFailuresIsAnotherFunction(t *testing.T) {
	page := gearmesh.Function[gearmesh.FailedJob, struct{}]("page")
	panicOf := func(define func()) (cause any) {
		defer func() { cause = recover() }()
		define()
		return nil
	}
	contains(t, panicOf(func() { page.OnFailure(page) }), `expected the name of another function, not "page"`)
	contains(t, panicOf(func() { page.OnFailureNamed("") }), `expected the name of another function, not ""`)
	_, fits := any(count).(gearmesh.FailureHandler)
	equal(t, fits, false)
}
