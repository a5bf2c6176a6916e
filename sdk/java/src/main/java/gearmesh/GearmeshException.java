package gearmesh;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/** A call has failed. {@link #outcome} shows whether it may have taken effect. */
@SuppressWarnings("serial")
public class GearmeshException extends RuntimeException {
  /** Effect of a failed call. */
  public enum Outcome {
    /** The call has changed nothing. */
    NOT_APPLIED,
    /** The call may have been applied, or may still be. */
    UNKNOWN
  }

  final Status.Code code;
  /** Absent if the error comes from a library or a proxy. */
  final @Nullable ErrorInfo info;
  /** Pause that the node has asked for, milliseconds. 0: none. */
  final long retryMs;
  /** The message without the reason and the outcome. */
  final String text;
  private final String reason;
  private final Outcome outcome;
  private final @Nullable String jobId;

  GearmeshException(Status.Code code, String reason, String text, @Nullable Throwable cause) {
    this(code, null, 0, reason, text, cause, Outcome.NOT_APPLIED, null);
  }

  GearmeshException(GearmeshException from, String text, boolean isUnknown, @Nullable String jobId) {
    this(from.code, from.info, from.retryMs, from.reason, text, from.getCause(), isUnknown ? Outcome.UNKNOWN : Outcome.NOT_APPLIED, jobId);
  }

  private GearmeshException(Status.Code code, @Nullable ErrorInfo info, long retryMs, String reason, String text,
      @Nullable Throwable cause, Outcome outcome, @Nullable String jobId) {
    super(reason + ": " + text + (reason.equals("INVALID_RESULT") ? " (applied" : outcome == Outcome.UNKNOWN ? " (outcome unknown" : " (not applied")
        + (jobId == null ? ")" : ", job " + jobId + ")"), cause);
    this.code = code;
    this.info = info;
    this.retryMs = retryMs;
    this.reason = reason;
    this.text = text;
    this.outcome = outcome;
    this.jobId = jobId;
  }

  /** Returns a reason of docs/reference/errors.md. Without an answer of a node, it is the name of a gRPC status or CLOSED. */
  public String reason() {
    return reason;
  }

  /** Returns whether the call may have taken effect. */
  public Outcome outcome() {
    return outcome;
  }

  /** Returns the id of the job, if it may exist. A repetition with {@link JobOptions#id} creates no second job. */
  public @Nullable String jobId() {
    return jobId;
  }

  boolean is(String other) {
    return reason.equals(other);
  }

  boolean isUnknown() {
    return outcome == Outcome.UNKNOWN;
  }

  /** Returns the name of the limit that was reached, or "". */
  String limit() {
    return info == null ? "" : info.getMetadataOrDefault("limit", "");
  }

  GearmeshException with(boolean isUnknown, @Nullable String id) {
    return new GearmeshException(this, text, isUnknown, id);
  }

  /** Converts the exception of a stub. */
  static GearmeshException of(Exception thrown) {
    if (thrown instanceof GearmeshException own) return own;
    if (thrown instanceof ExecutionException && thrown.getCause() instanceof Exception cause) return of(cause);
    Status status = thrown instanceof TimeoutException ? Status.DEADLINE_EXCEEDED : Status.fromThrowable(thrown);
    com.google.rpc.Status details;
    try {
      details = StatusProto.fromStatusAndTrailers(status, Status.trailersFromThrowable(thrown));
    } catch (IllegalArgumentException e) {
      // A proxy has changed the status, and has kept its details.
      details = StatusProto.fromStatusAndTrailers(status, null);
    }
    // The description of a failed connection is only "io exception".
    String cause = status.getCause() == null ? "" : status.getCause().toString();
    if (cause.contains("First received frame was not SETTINGS")) cause = "(the endpoint is no gRPC port of a node)";
    if (status.getCode() == Status.Code.UNIMPLEMENTED) cause = "(the endpoint does not have this call: upgrade all nodes, and check any proxy)";
    details = details.toBuilder().setMessage((details.getMessage() + " " + cause).strip()).build();
    return of(details, thrown);
  }

  static GearmeshException of(com.google.rpc.Status status, @Nullable Throwable cause) {
    ErrorInfo info = null;
    long retryMs = 0;
    try {
      for (Any detail : status.getDetailsList()) {
        if (detail.is(RetryInfo.class)) retryMs = Times.millis(detail.unpack(RetryInfo.class).getRetryDelay());
        if (detail.is(ErrorInfo.class) && detail.unpack(ErrorInfo.class).getDomain().equals("gearmesh")) {
          info = detail.unpack(ErrorInfo.class);
        }
      }
    } catch (InvalidProtocolBufferException e) {
      info = null;
    }
    Status.Code code = Status.fromCodeValue(status.getCode()).getCode();
    boolean isRefused = info != null && info.getMetadataOrDefault("outcome", "").equals("NOT_APPLIED");
    String text = status.getMessage().isEmpty() ? "no answer from the node" : status.getMessage();
    return new GearmeshException(code, info, retryMs, info == null ? code.name() : info.getReason(), text, cause,
        isRefused ? Outcome.NOT_APPLIED : Outcome.UNKNOWN, null);
  }
}
