"""Traces jobs with OpenTelemetry. Needs the package `opentelemetry-api`."""

from collections.abc import Iterator

from opentelemetry import trace
from opentelemetry.context import Context as TraceContext
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from gearmesh import App, Context, GearmeshError, Submission, __version__
from gearmesh._errors import control_of

__all__ = ["instrument"]

#: A job carries a W3C `traceparent`, whatever the global propagator is.
_W3C = TraceContextTextMapPropagator()


def instrument(app: App, provider: trace.TracerProvider | None = None) -> None:
    """Records the spans `send FUNCTION` for each submission and `process FUNCTION` for each attempt."""
    tracer = trace.get_tracer("gearmesh", __version__, provider)

    @app.around_submit
    def send(job: Submission) -> Iterator[None]:
        links = _links(_parent(job.traceparent))
        kind = trace.SpanKind.CLIENT if links else trace.SpanKind.PRODUCER
        # The span does not become current: the spans of a batch would be nested in each other.
        span = tracer.start_span(
            f"send {job.function}", kind=kind, links=links, attributes=_attributes("send", job)
        )
        if not job.traceparent:
            carrier: dict[str, str] = {}
            _W3C.inject(carrier, trace.set_span_in_context(span))
            job.traceparent = carrier.get("traceparent", "")
        try:
            yield
            span.set_attribute("messaging.message.id", job.job_id)
        except BaseException as error:
            _record(span, error)
            raise
        finally:
            span.end()

    @app.around_handler
    def process(ctx: Context) -> Iterator[None]:
        parent = _parent(ctx.traceparent)
        with tracer.start_as_current_span(
            f"process {ctx.function}",
            context=parent,
            kind=trace.SpanKind.CONSUMER,
            links=_links(parent),
            attributes=_attributes("process", ctx),
            record_exception=False,
            set_status_on_exception=False,
        ) as span:
            span.set_attributes({"messaging.message.id": ctx.job_id, "gearmesh.job.attempt": ctx.attempt})
            outcome = "succeeded"
            try:
                yield
            except BaseException as error:
                outcome = {"Snooze": "snoozed", "Release": "released"}.get(control_of(error)[0], "failed")
                if outcome == "failed":
                    _record(span, error)
                raise
            finally:
                span.set_attribute("gearmesh.job.outcome", outcome)


def _parent(traceparent: str) -> TraceContext:
    return _W3C.extract({"traceparent": traceparent}, TraceContext())


def _links(parent: TraceContext) -> list[trace.Link]:
    span = trace.get_current_span(parent).get_span_context()
    return [trace.Link(span)] if span.is_valid else []


def _attributes(operation: str, job: Submission | Context) -> dict[str, str]:
    return {
        "messaging.system.name": "gearmesh",
        "messaging.system": "gearmesh",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        "messaging.destination.name": job.function,
        "gearmesh.namespace": job.namespace,
        **({"gearmesh.job.key": job.key} if job.key else {}),
    }


def _record(span: trace.Span, error: BaseException) -> None:
    span.set_attribute(
        "error.type", error.reason if isinstance(error, GearmeshError) else type(error).__name__
    )
    span.record_exception(error)
    span.set_status(trace.StatusCode.ERROR, str(error))
