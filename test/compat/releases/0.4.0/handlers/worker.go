// The handlers of worker.ts in Go.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"time"

	gm "gearmesh.invalid/sdk/go"
)

type Item struct {
	Name string `json:"name"`
	VAT  int    `json:"vat,omitempty"`
}

const day = 24 * time.Hour

var (
	sdk   = os.Getenv("SDK")
	items = []Item{{Name: "pen"}, {"book", 7}, {"größe", 19}}
	Price = gm.Function[Item, string]("price")
	Pack  = gm.Function[Item, string]("pack")
)

func turned[T any](list []T) []T {
	if list = slices.Clone(list); sdk == "present" {
		slices.Reverse(list)
	}
	return list
}

func describe(_ context.Context, job *gm.Job[Item]) (string, error) {
	return fmt.Sprintf("%s %d %s", job.Input.Name, cmp.Or(job.Input.VAT, 19), sdk), nil
}

func reserve(context.Context, string) (string, error) {
	if sdk == "released" {
		return "", &gm.Failure{Code: "SOLD_OUT", Permanent: true}
	}
	return "repeated", nil
}

func order(ctx context.Context, job *gm.Job[string]) ([]string, error) {
	charge, err := gm.RunStep(ctx, "charge", func(context.Context, string) (string, error) { return "charged " + sdk, nil })
	if err != nil {
		return nil, err
	}
	_, err = gm.RunStep(ctx, "reserve", reserve)
	failed, ok := errors.AsType[*gm.StepError](err)
	if !ok {
		return nil, err
	}
	first, err := Price.Call(ctx, "first", items[0])
	if err != nil {
		return nil, err
	}
	prices, err := Price.Map(ctx, "prices", turned(items))
	if err != nil {
		return nil, err
	}
	var approval string
	if _, err := gm.WaitSignal(ctx, "approval", 30*day, &approval); err != nil {
		return nil, err
	}
	if job.Input == "rest" {
		if err := gm.Sleep(ctx, "rest", day); err != nil {
			return nil, err
		}
	}
	parcels, err := Pack.Map(ctx, "parcels", turned(items))
	return slices.Concat([]string{charge, failed.Code, first}, turned(prices), []string{approval}, turned(parcels)), err
}

func main() {
	client, err := gm.Connect(gm.Config{})
	if err != nil {
		log.Fatal(err)
	}
	worker := gm.NewWorker(client, gm.WorkerConfig{})
	Price.Handle(worker, describe)
	Pack.Handle(worker, describe)
	gm.Function[string, []string]("order").Handle(worker, order, gm.HandleDurable())
	log.Fatal(worker.Run(context.Background()))
}
