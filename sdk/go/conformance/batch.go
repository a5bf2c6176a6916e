package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
)

type batching struct {
	Size      int
	WaitMs    int `json:"wait_ms"`
	TimeoutMs int `json:"timeout_ms"`
}

var (
	batched    = gearmesh.Function[string, string]("batched")
	errRefused = &gearmesh.Failure{Err: errors.New("refused"), Code: "REFUSED", Permanent: true}
)

func offerBatches(worker *gearmesh.Worker, options batching) {
	batch := gearmesh.Batch{Size: options.Size, Wait: time.Duration(options.WaitMs) * time.Millisecond}
	batched.HandleBatch(worker, upper, batch, gearmesh.HandleTimeout(time.Duration(options.TimeoutMs)*time.Millisecond))
}

func upper(_ context.Context, jobs []*gearmesh.BatchJob[string]) (results []gearmesh.BatchResult[string], _ error) {
	var inputs []string
	for _, job := range jobs {
		inputs = append(inputs, job.Input)
	}
	emit(event{"is": "batch", "inputs": inputs})
	if slices.Contains(inputs, "throw") {
		return nil, errRefused
	}
	slices.Reverse(jobs)
	for _, job := range jobs {
		result := gearmesh.BatchResult[string]{Value: strings.ToUpper(job.Input)}
		switch job.Input {
		case "hold":
			obey(job.Context, &gearmesh.Job[[]byte]{Assignment: job.Assignment})
		case "error":
			result.Err = errRefused
		case "short":
			continue
		case "long":
			results = append(results, result)
		case "none":
			return nil, nil
		}
		results = append(results, result)
	}
	return results, nil
}
