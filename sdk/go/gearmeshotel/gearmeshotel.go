// Package gearmeshotel traces jobs with OpenTelemetry: one trace leads from the request through the submission to each attempt.
//
//	provider := otel.GetTracerProvider()
//	client, err := gearmesh.Connect(gearmesh.Config{Middleware: []gearmesh.SubmitMiddleware{gearmeshotel.Submissions(provider)}})
//	worker := gearmesh.NewWorker(client, gearmesh.WorkerConfig{Middleware: []gearmesh.HandlerMiddleware{gearmeshotel.Handlers(provider)}})
//
// The spans follow the semantic conventions for messaging, and equal those of the other SDKs. A job carries the W3C traceparent,
// but no tracestate and no baggage.
package gearmeshotel

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	gearmesh "gearmesh.invalid/sdk/go"
)

const messageID = attribute.Key("messaging.message.id")

// Submissions records a producer span "send FUNCTION" for each job until its acceptance, and makes it the traceparent of the job.
// A job that already has a traceparent keeps it. Its span is then a client span with a link to that context.
func Submissions(provider trace.TracerProvider) gearmesh.SubmitMiddleware {
	tracer := tracerOf(provider)
	return func(next gearmesh.SubmitFunc) gearmesh.SubmitFunc {
		return func(ctx context.Context, jobs []*gearmesh.Submission) ([]gearmesh.SubmitResult, error) {
			spans := make([]trace.Span, len(jobs))
			for i, job := range jobs {
				options := []trace.SpanStartOption{
					attributes("send", job.Namespace(), job.Function, job.Key),
					trace.WithSpanKind(trace.SpanKindProducer),
				}
				if given := parse(job.Traceparent); given.IsValid() {
					options = append(options, trace.WithSpanKind(trace.SpanKindClient), trace.WithLinks(trace.Link{SpanContext: given}))
				}
				_, spans[i] = tracer.Start(ctx, "send "+job.Function, options...)
				if own := spans[i].SpanContext(); job.Traceparent == "" && own.IsValid() {
					job.Traceparent = fmt.Sprintf("00-%s-%s-%s", own.TraceID(), own.SpanID(), own.TraceFlags())
				}
			}
			results, err := next(ctx, jobs)
			for i, span := range spans {
				result := gearmesh.SubmitResult{Err: err}
				if i < len(results) {
					result = results[i]
				}
				if result.Err != nil {
					recordFailure(span, result.Err)
				} else if result.ID != "" {
					span.SetAttributes(messageID.String(result.ID))
				}
				span.End()
			}
			return results, err
		}
	}
}

// Handlers records a consumer span "process FUNCTION" for each attempt, which the context of the handler carries. The span is a
// child of the job's traceparent, and links to it. A job without one begins a new trace in each attempt.
//
// The attribute gearmesh.job.outcome is succeeded, failed, snoozed or released. Only a failure sets the status of the span.
func Handlers(provider trace.TracerProvider) gearmesh.HandlerMiddleware {
	tracer := tracerOf(provider)
	return func(next gearmesh.HandlerFunc) gearmesh.HandlerFunc {
		return func(ctx context.Context, job *gearmesh.Assignment) error {
			options := []trace.SpanStartOption{
				attributes("process", job.Namespace, job.Function, job.Key),
				trace.WithAttributes(messageID.String(job.ID), attribute.Int("gearmesh.job.attempt", job.Attempt)),
				trace.WithSpanKind(trace.SpanKindConsumer),
			}
			producer := parse(job.Traceparent)
			if producer.IsValid() {
				options = append(options, trace.WithLinks(trace.Link{SpanContext: producer}))
			}
			// This also replaces a span in the context of Worker.Run, which is unrelated to the job.
			ctx, span := tracer.Start(trace.ContextWithRemoteSpanContext(ctx, producer), "process "+job.Function, options...)
			defer span.End()
			err := next(ctx, job)
			outcome := "succeeded"
			if errors.Is(err, gearmesh.ErrRelease) {
				outcome = "released"
			} else if _, ok := errors.AsType[*gearmesh.SnoozeError](err); ok {
				outcome = "snoozed"
			} else if err != nil {
				outcome = "failed"
				recordFailure(span, err)
			}
			span.SetAttributes(attribute.String("gearmesh.job.outcome", outcome))
			return err
		}
	}
}

func tracerOf(provider trace.TracerProvider) trace.Tracer {
	return provider.Tracer("gearmesh", trace.WithInstrumentationVersion(gearmesh.Version))
}

func attributes(operation, namespace, function, key string) trace.SpanStartOption {
	pairs := []attribute.KeyValue{
		attribute.String("messaging.system.name", "gearmesh"),
		attribute.String("messaging.system", "gearmesh"),
		attribute.String("messaging.operation.name", operation),
		attribute.String("messaging.operation.type", operation),
		attribute.String("messaging.destination.name", function),
		attribute.String("gearmesh.namespace", namespace),
	}
	if key != "" {
		pairs = append(pairs, attribute.String("gearmesh.job.key", key))
	}
	return trace.WithAttributes(pairs...)
}

func recordFailure(span trace.Span, err error) {
	kind := fmt.Sprintf("%T", err)
	if failure, ok := errors.AsType[*gearmesh.Failure](err); ok && failure.Code != "" {
		kind = failure.Code
	} else if rejection, ok := errors.AsType[*gearmesh.Error](err); ok {
		kind = string(rejection.Reason)
	}
	span.SetAttributes(attribute.String("error.type", kind))
	span.RecordError(err)
	span.SetStatus(codes.Error, err.Error())
}

var traceparent = regexp.MustCompile(`^[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})`)

// parse returns an invalid context for an invalid header.
func parse(header string) trace.SpanContext {
	parts := traceparent.FindStringSubmatch(header)
	if parts == nil {
		return trace.SpanContext{}
	}
	traceID, _ := trace.TraceIDFromHex(parts[1])
	spanID, _ := trace.SpanIDFromHex(parts[2])
	flags, _ := strconv.ParseUint(parts[3], 16, 8)
	return trace.NewSpanContext(trace.SpanContextConfig{TraceID: traceID, SpanID: spanID, TraceFlags: trace.TraceFlags(flags), Remote: true})
}
