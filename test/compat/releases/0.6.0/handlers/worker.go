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
	"strings"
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
	Chat  = gm.Function[[]string, []string]("chat")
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

func chat(ctx context.Context, job *gm.Job[[]string]) ([]string, error) {
	gm.OnCancel(ctx, func(ctx context.Context) error {
		_, err := gm.RunStep(ctx, "farewell", func(context.Context, string) (string, error) { return sdk, nil })
		return err
	})
	var text string
	if len(job.Input) == 0 {
		if _, err := gm.Receive(ctx, "first", 30*day, &text, "said"); err != nil {
			return nil, err
		}
		return nil, Chat.Restart(ctx, []string{text})
	}
	isEarly := gm.Patched(ctx, "early")
	large, err := gm.RunStep(ctx, "large", func(context.Context, string) (string, error) { return strings.Repeat(sdk, 50_000), nil })
	if err != nil {
		return nil, err
	}
	isLate := sdk == "present" && gm.Patched(ctx, "late")
	if _, err := gm.WaitSignal(ctx, "go", 30*day, nil); err != nil {
		return nil, err
	}
	lines := append(job.Input, fmt.Sprintf("%.8s %d", large, len(large)))
	for _, name := range []string{"second", "third"} {
		if _, err := gm.Receive(ctx, name, 30*day, &text, "said"); err != nil {
			return nil, err
		}
		lines = append(lines, fmt.Sprintf("%.8s %d", text, len(text)))
	}
	return append(lines, fmt.Sprint(isEarly, isLate)), nil
}

func desk(ctx context.Context, job *gm.Job[string]) ([]string, error) {
	var text string
	question := func(ctx context.Context) error {
		_, err := gm.Receive(ctx, "question", 30*day, &text, "asked")
		return err
	}
	if job.Input == "next" {
		err := question(ctx)
		return []string{text}, err
	}
	first, err := gm.Race(ctx, "first", func(ctx context.Context) error {
		_, err := gm.Function[string, string]("search").Call(ctx, "search", job.Input)
		return err
	}, question)
	if err != nil {
		return nil, err
	}
	second, err := gm.Race(ctx, "second",
		func(ctx context.Context) error { return gm.Sleep(ctx, "patience", 30*day) },
		func(ctx context.Context) error {
			_, err := gm.WaitSignal(ctx, "stop", 30*day, nil)
			return err
		})
	if err != nil {
		return nil, err
	}
	return []string{[]string{"search", "question"}[first], text, []string{"patience", "stop"}[second]}, nil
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
	Chat.Handle(worker, chat, gm.HandleDurable())
	gm.Function[string, []string]("desk").Handle(worker, desk, gm.HandleDurable())
	log.Fatal(worker.Run(context.Background()))
}
