// Package gearmesh submits and runs the jobs of a Gearmesh cluster.
//
// One typed definition serves the caller and the worker:
//
//	var Send = gearmesh.Function[Mail, Receipt]("mail/send")
//
//	client, err := gearmesh.Connect(gearmesh.Config{})
//	worker := gearmesh.NewWorker(client, gearmesh.WorkerConfig{Concurrency: 16})
//	Send.Handle(worker, func(ctx context.Context, job *gearmesh.Job[Mail]) (Receipt, error) {
//		return deliver(ctx, job.Input)
//	})
//	go worker.Run(ctx)
//
//	receipt, err := Send.Run(ctx, client, Mail{To: "ada@example.com"}, gearmesh.Key("acme"))
//
// A job can run more than once, so handlers must tolerate a repetition. Clients, workers, definitions and jobs are safe for
// concurrent use. The package gearmeshtest has tools for tests, and gearmeshotel traces jobs with OpenTelemetry.
package gearmesh

// Version is the version of this SDK.
const Version = "0.9.0"

const sdkName = "gearmesh-go"
