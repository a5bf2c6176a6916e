// A worker whose handler does nothing. Its arguments are the function and the concurrency.
package main

import (
	"context"
	"log"
	"os"
	"strconv"

	gearmesh "gearmesh.invalid/sdk/go"
)

func main() {
	concurrency, err := strconv.Atoi(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	client, err := gearmesh.Connect(gearmesh.Config{})
	if err != nil {
		log.Fatal(err)
	}
	worker := gearmesh.NewWorker(client, gearmesh.WorkerConfig{Concurrency: concurrency})
	empty := gearmesh.Function[[]byte, []byte](os.Args[1])
	empty.Handle(worker, func(context.Context, *gearmesh.Job[[]byte]) ([]byte, error) { return nil, nil })
	log.Fatal(worker.Run(context.Background()))
}
