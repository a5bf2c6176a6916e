package gearmesh;

import gearmesh.v1.Assignment;
import io.opentelemetry.api.OpenTelemetry;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanBuilder;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.TraceFlags;
import io.opentelemetry.api.trace.TraceState;
import io.opentelemetry.api.trace.Tracer;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.Scope;
import java.util.List;
import java.util.function.Supplier;

/** The spans of the other SDKs, with OpenTelemetry, which is an optional dependency. */
final class OpenTelemetryTracing implements Tracing {
  private static final String JOB_ID = "messaging.message.id";

  private final Tracer tracer;

  OpenTelemetryTracing(OpenTelemetry telemetry) {
    tracer = telemetry.getTracer("gearmesh");
  }

  @Override
  public Runnable submit(String namespace, List<Submitter.Item> items) {
    List<Span> spans = items.stream().map(item -> {
      SpanContext given = parse(item.spec.getTraceparent());
      Span span = span("send", namespace, item.spec.getFunction(), item.spec.getKey()).addLink(given)
          .setSpanKind(given.isValid() ? SpanKind.CLIENT : SpanKind.PRODUCER).startSpan();
      SpanContext own = span.getSpanContext();
      if (item.spec.getTraceparent().isEmpty() && own.isValid()) {
        item.spec.setTraceparent("00-" + own.getTraceId() + "-" + own.getSpanId() + "-" + own.getTraceFlags().asHex());
      }
      return span;
    }).toList();
    return () -> {
      for (int i = 0; i < items.size(); i++) {
        Submitter.Item item = items.get(i);
        if (item.result != null) spans.get(i).setAttribute(JOB_ID, item.result.getJobId());
        if (item.error != null) spans.get(i).setAttribute("error.type", item.error.reason()).setStatus(StatusCode.ERROR);
        spans.get(i).end();
      }
    };
  }

  @Override
  @SuppressWarnings("try")
  public Ending process(Assignment job, Supplier<Ending> attempt) {
    SpanContext producer = parse(job.getTraceparent());
    Span span = span("process", job.getNamespace(), job.getFunction(), job.getKey()).setSpanKind(SpanKind.CONSUMER)
        .setParent(Context.root().with(Span.wrap(producer))).addLink(producer)
        .setAttribute(JOB_ID, job.getJobId()).setAttribute("gearmesh.job.attempt", job.getAttempt()).startSpan();
    try (Scope unused = span.makeCurrent()) {
      Ending ending = attempt.get();
      String outcome = ending instanceof Ending.Complete ? "succeeded" : ending instanceof Ending.Snooze ? "snoozed" : "released";
      if (ending instanceof Ending.Fail fail) {
        outcome = "failed";
        span.setAttribute("error.type", fail.error().getCode()).setStatus(StatusCode.ERROR, fail.error().getMessage());
      }
      span.setAttribute("gearmesh.job.outcome", outcome);
      return ending;
    } finally {
      span.end();
    }
  }

  private SpanBuilder span(String operation, String namespace, String function, String key) {
    SpanBuilder span = tracer.spanBuilder(operation + " " + function)
        .setAttribute("messaging.system.name", "gearmesh").setAttribute("messaging.system", "gearmesh")
        .setAttribute("messaging.operation.name", operation).setAttribute("messaging.operation.type", operation)
        .setAttribute("messaging.destination.name", function).setAttribute("gearmesh.namespace", namespace);
    return key.isEmpty() ? span : span.setAttribute("gearmesh.job.key", key);
  }

  private static SpanContext parse(String header) {
    if (!header.matches("[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}")) return SpanContext.getInvalid();
    return SpanContext.createFromRemoteParent(header.substring(3, 35), header.substring(36, 52), TraceFlags.fromHex(header, 53), TraceState.getDefault());
  }
}
