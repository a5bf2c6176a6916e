package gearmesh

import "fmt"

// FailedJob is the input of a handler of failures. [Client.Job] has more about the job.
type FailedJob struct {
	ID       string `json:"id"`
	Function string `json:"function"`
	// Attempts counts since the submission, or since the latest retry by hand.
	Attempts int            `json:"attempts"`
	Error    FailedJobError `json:"error"`
}

// FailedJobError is the error with which a [FailedJob] has ended.
type FailedJobError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

// FailureHandler is a [*Definition] whose input is a [FailedJob], with any result.
type FailureHandler interface {
	Name() string
	takes(FailedJob)
}

// takes lets the compiler check the input of a [FailureHandler].
//
//lint:ignore U1000 Only the types of applications satisfy the interface.
func (*Definition[In, Out]) takes(In) {}

// OnFailure returns a definition with a handler of failures: another function, which gets one job for each job that fails for
// good. The workers of the returned definition tell the cluster. It panics if the handler is the function itself, or has no name.
//
//	var Page = gearmesh.Function[gearmesh.FailedJob, struct{}]("alert.page")
//	var Charge = gearmesh.Function[Order, Receipt]("card.charge").OnFailure(Page)
func (d *Definition[In, Out]) OnFailure(handler FailureHandler) *Definition[In, Out] {
	return d.OnFailureNamed(handler.Name())
}

// OnFailureNamed is [Definition.OnFailure] for a handler of which the program has only the name.
func (d *Definition[In, Out]) OnFailureNamed(handler string) *Definition[In, Out] {
	if handler == "" || handler == d.name {
		panic(fmt.Sprintf("gearmesh: OnFailure of %q: expected the name of another function, not %q", d.name, handler))
	}
	changed := *d
	changed.onFailure = handler
	return &changed
}
