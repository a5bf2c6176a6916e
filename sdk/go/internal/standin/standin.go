// Package standin gives gearmeshtest access to parts of the package gearmesh that are not public. That package sets the functions.
// Their arguments of the type any have its types, which this package cannot import.
package standin

import (
	"context"

	"google.golang.org/protobuf/proto"

	"gearmesh.invalid/sdk/go/internal/pb"
)

// Cluster takes the place of the nodes.
type Cluster interface {
	// Submit receives a valid *gearmesh.Submission, and the id of its job.
	Submit(submission any, id string)
	// Call answers a unary call. It returns false for a method that it does not support.
	Call(request, response proto.Message) bool
}

var (
	// Detach makes a new *gearmesh.Client use the stand-in.
	Detach func(client any, cluster Cluster)
	// Call sends a unary call with a *gearmesh.Client.
	Call func(ctx context.Context, client any, method string, request, response proto.Message) error
	// Namespace returns that of a *gearmesh.Client.
	Namespace func(client any) string
	// Attempt runs one attempt in a new *gearmesh.Worker, and returns the frames that the worker would send.
	Attempt func(ctx context.Context, worker any, assignment *pb.Assignment) []*pb.WorkFrame
	// Batch returns a function like Attempt, for one concurrent call with each job of a batch.
	Batch func(jobs int) func(ctx context.Context, worker any, assignment *pb.Assignment) []*pb.WorkFrame
	// Encode and Decode convert inputs, results and checkpoints.
	Encode func(value any) (data []byte, contentType string, err error)
	Decode func(data []byte, contentType string, target any) error
	// MissingResult returns an error for a result that could not travel, unless the target takes no value.
	MissingResult func(jobID string, data []byte, contentType string, target any) error
)

// CleanedUp is the name in the suspension that ends a clean-up: see StepRecord in worker.proto.
const CleanedUp = "gearmesh:cleaned-up"
