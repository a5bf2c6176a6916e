/**
 * Traces jobs with OpenTelemetry: one trace leads from the request through the submission to each attempt. Needs the package
 * `@opentelemetry/api`. The spans go to the global tracer provider, and follow the semantic conventions for messaging.
 *
 * The job carries the W3C `traceparent`, whatever the global propagator is. It carries no `tracestate` and no baggage.
 *
 * @example
 * import { traceHandlers, traceSubmissions } from 'gearmesh/opentelemetry';
 *
 * client.use(traceSubmissions());
 * worker.use(traceHandlers());
 *
 * @module gearmesh/opentelemetry
 */
import {
  type Attributes,
  context,
  isSpanContextValid,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api';
import { GearmeshError } from '../../shared/model/errors.js';
import type { Submission, SubmitMiddleware } from '../client/submission/middleware.js';
import type { HandlerMiddleware } from '../worker/middleware.js';
import { readThrown } from '../worker/thrown.js';
import { SDK_VERSION } from '../worker/version.js';

const TRACEPARENT = /^[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})/;

/**
 * Returns middleware for `client.use`. It records a producer span `send FUNCTION` for each job, from the call until the cluster has
 * accepted the job, and makes it the `traceparent` of the job. A job that already has a `traceparent` keeps it; its span is then a
 * client span with a link to that context.
 *
 * Attributes: `messaging.system.name` and its former name `messaging.system` (`gearmesh`),
 * `messaging.operation.name`, `messaging.operation.type`, `messaging.destination.name`
 * (the function), `messaging.message.id` (the job), `gearmesh.namespace`, `gearmesh.job.key`, and after an error `error.type`.
 */
export function traceSubmissions(): SubmitMiddleware {
  return async (job, next) => {
    const given = parse(job.traceparent);
    const span = tracer().startSpan(`send ${job.function}`, {
      kind: given === null ? SpanKind.PRODUCER : SpanKind.CLIENT,
      links: given === null ? [] : [{ context: given }],
      attributes: attributesOf('send', job),
    });
    job.traceparent ||= format(span.spanContext());
    try {
      const { jobId } = await context.with(trace.setSpan(context.active(), span), next);
      if (jobId !== '') span.setAttribute('messaging.message.id', jobId);
    } catch (error) {
      recordFailure(span, error);
      throw error;
    } finally {
      span.end();
    }
  };
}

/**
 * Returns middleware for `worker.use`. It records a consumer span `process FUNCTION` for each attempt, which is active in the handler.
 * The span is a child of the job's `traceparent`, and links to it. A job without one, such as the job of a schedule, begins a new
 * trace in each attempt.
 *
 * The span has the attributes of `traceSubmissions`, `gearmesh.job.attempt`, and `gearmesh.job.outcome`: `succeeded`, `failed`,
 * `snoozed` or `released`. Only a failure sets the status of the span to error, and records the exception.
 */
export function traceHandlers(): HandlerMiddleware {
  return async (job, ctx, next) => {
    const producer = parse(job.traceparent);
    // The active context is that of the worker's connection, which is unrelated to the job.
    const parent = producer === null ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, producer);
    const options = {
      kind: SpanKind.CONSUMER,
      links: producer === null ? [] : [{ context: producer }],
      attributes: {
        ...attributesOf('process', job),
        'messaging.message.id': job.id,
        'gearmesh.job.attempt': ctx.attempt,
      },
    };
    const span = tracer().startSpan(`process ${job.function}`, options, parent);
    let outcome = 'succeeded';
    try {
      await context.with(trace.setSpan(parent, span), next);
    } catch (error) {
      outcome = readThrown(error).type;
      if (outcome === 'failed') recordFailure(span, error);
      throw error;
    } finally {
      span.setAttribute('gearmesh.job.outcome', outcome).end();
    }
  };
}

/** Not cached, because the provider may be registered or replaced later. */
function tracer() {
  return trace.getTracer('gearmesh', SDK_VERSION);
}

function attributesOf(
  operation: 'send' | 'process',
  job: Pick<Submission, 'namespace' | 'function' | 'key'>,
): Attributes {
  return {
    'messaging.system.name': 'gearmesh',
    'messaging.system': 'gearmesh',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    'messaging.destination.name': job.function,
    'gearmesh.namespace': job.namespace,
    ...(job.key !== '' && { 'gearmesh.job.key': job.key }),
  };
}

function recordFailure(span: Span, thrown: unknown): void {
  const { error, code, message } = readThrown(thrown);
  span.setAttribute('error.type', error instanceof GearmeshError ? error.reason : code || '_OTHER');
  span.recordException(error);
  span.setStatus({ code: SpanStatusCode.ERROR, message });
}

function parse(traceparent: string): SpanContext | null {
  const [, traceId = '', spanId = '', flags = ''] = TRACEPARENT.exec(traceparent) ?? [];
  const parsed = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  return isSpanContextValid(parsed) ? parsed : null;
}

/** Returns '' for the span of a program without a tracer provider. */
function format(span: SpanContext): string {
  if (!isSpanContextValid(span)) return '';
  return `00-${span.traceId}-${span.spanId}-${span.traceFlags.toString(16).padStart(2, '0')}`.toLowerCase();
}
