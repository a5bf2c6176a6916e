package main

import (
	"context"
	"log/slog"

	gearmesh "gearmesh.invalid/sdk/go"
)

func (c *config) connect() *gearmesh.Client {
	var endpoints []string
	for _, node := range c.Nodes {
		endpoints = append(endpoints, node.GRPC)
	}
	client, err := gearmesh.Connect(gearmesh.Config{Endpoints: endpoints, TLS: c.tls(), Token: c.Token})
	check(err)
	return client
}

func (c *config) sdkWorker(ctx context.Context) {
	client := c.connect()
	defer client.Close()
	worker := gearmesh.NewWorker(client, gearmesh.WorkerConfig{Concurrency: 1, Logger: slog.New(slog.DiscardHandler)})
	gearmesh.Function[[]byte, struct{}]("go").Handle(worker, func(ctx context.Context, job *gearmesh.Job[[]byte]) (struct{}, error) {
		if !runJob(ctx, "go", job.Input) {
			return struct{}{}, ctx.Err()
		}
		return struct{}{}, nil
	})
	check(worker.Run(ctx))
}
