package gearmesh_test

import (
	"testing"

	gearmesh "gearmesh.invalid/sdk/go"
	"gearmesh.invalid/sdk/go/gearmeshtest"
)

// TestMediumPayloads has lists that exceed a log entry unless their payloads are uploaded.
func TestMediumPayloads(t *testing.T) {
	ctx, client := t.Context(), gearmeshtest.StartNode(t).Client
	var jobs []*gearmesh.Submission
	for _, size := range []int{400_000, 1, 400_000, 600_000, 400_000, 1} {
		jobs = append(jobs, echo.Submission(make([]byte, size)))
	}
	var submitted, listed []string
	for _, result := range append(must(client.SubmitMany(ctx, jobs...)), must(client.SubmitAll(ctx, jobs...))...) {
		submitted = append(submitted, result.ID)
	}
	for job, err := range client.Jobs(ctx, gearmesh.JobFilter{}) {
		listed = append(listed, must(job, err).ID)
	}
	equal(t, listed, submitted)
}
