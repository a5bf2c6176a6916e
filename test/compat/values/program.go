// The portable types in Go. ../values.test.ts describes what this program does.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"time"

	gearmesh "gearmesh.invalid/sdk/go"
)

type box[T any] struct {
	Value T `json:"value"`
}

type largeInteger struct {
	Value int64 `json:"value,string"`
}

var (
	client *gearmesh.Client
	worker *gearmesh.Worker
	calls  []func(language string)
)

func row[T any](name string, own T, isOwn func(T) bool) {
	gearmesh.Function[T, T](name+"/go").Handle(worker, func(_ context.Context, job *gearmesh.Job[T]) (T, error) {
		if !isOwn(job.Input) {
			return own, gearmesh.Permanent(fmt.Errorf("received %v", job.Input))
		}
		return own, nil
	})
	calls = append(calls, func(language string) {
		problem := ""
		if got, err := gearmesh.Function[T, T](name+"/"+language).Run(context.Background(), client, own); err != nil {
			problem = err.Error()
		} else if !isOwn(got) {
			problem = fmt.Sprintf("returned %v", got)
		}
		line, _ := json.Marshal(map[string]string{"row": name, "to": language, "problem": problem})
		fmt.Println(string(line))
	})
}

func simpleRow[T comparable](name string, own T) {
	row(name, own, func(got T) bool { return got == own })
}

func main() {
	var err error
	if client, err = gearmesh.Connect(gearmesh.Config{}); err != nil {
		log.Fatal(err)
	}
	worker = gearmesh.NewWorker(client, gearmesh.WorkerConfig{})
	data, instant := []byte{0xfb, 0xff, 0xfe, 0x01}, time.Date(2030, 1, 31, 13, 0, 0, 123e6, time.FixedZone("", 3600))
	row("bytes", box[[]byte]{data}, func(got box[[]byte]) bool { return slices.Equal(got.Value, data) })
	simpleRow("large integer", largeInteger{math.MaxInt64})
	simpleRow("decimal", box[string]{"12345678901234567.10"})
	row("instant", box[time.Time]{instant}, func(got box[time.Time]) bool { return got.Value.Equal(instant) })
	simpleRow("duration", box[int64]{5000})
	row("empty list", box[[]string]{[]string{}}, func(got box[[]string]) bool { return len(got.Value) == 0 })
	simpleRow("no value", box[*string]{})
	go func() {
		for _, call := range calls {
			for _, language := range os.Args[1:] {
				call(language)
			}
		}
	}()
	log.Fatal(worker.Run(context.Background()))
}
