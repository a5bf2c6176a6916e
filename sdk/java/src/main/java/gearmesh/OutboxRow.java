package gearmesh;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.Duration;
import com.google.protobuf.Timestamp;
import gearmesh.v1.After;
import gearmesh.v1.Attempts;
import gearmesh.v1.JobSpec;
import gearmesh.v1.On;
import gearmesh.v1.RetryPolicy;
import gearmesh.v1.Unique;
import gearmesh.v1.UniqueScope;
import io.grpc.Status.Code;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.time.Instant;
import java.util.Locale;

/**
 * A job as a row of the outbox, whose layout docs/using/outbox.md describes. A node sees the row only after the commit, when its caller is
 * gone. The conversion therefore makes those checks of a node that depend on neither its state nor its settings.
 */
final class OutboxRow {
  static final String TABLE = "gearmesh_outbox";
  /** The limit of the table, less room for the options in their stored form. */
  private static final int PAYLOAD_BYTES_MAX = (16 << 20) - (128 << 10);
  private static final long DAY_MS = 86_400_000;

  private final JobSpec spec;
  private final boolean isJson;
  private final ObjectNode options = JsonNodeFactory.instance.objectNode().put("longRetry", true);

  /** Throws a GearmeshException for a job that the table or every cluster would reject. */
  OutboxRow(JobSpec spec) {
    this.spec = spec;
    if (spec.getPayload().size() > PAYLOAD_BYTES_MAX) {
      throw new GearmeshException(Code.INVALID_ARGUMENT, "PAYLOAD_TOO_LARGE",
          "the input has " + spec.getPayload().size() + " bytes, and the limit of the outbox is " + PAYLOAD_BYTES_MAX, null);
    }
    need(spec.getId().isEmpty(), "id", "none, because the relay sets it: use idempotencyKey");
    need(!spec.hasPayloadBlob(), "payload_blob", "none in the outbox");
    need(!spec.getRetry().getRepeatable(), "retry.repeatable", "none in the outbox");
    need(!name("function", spec.getFunction()).isEmpty(), "function", "a name");
    name("key", spec.getKey());
    // A payload that the column rejects would abort the transaction.
    isJson = spec.getContentType().equals("application/json") && new Content(spec.getPayload(), "").isJson();
    if (!isJson) put("contentType", name("content_type", spec.getContentType()));
    if (spec.getPriorityValue() != 0) put("priority", word("priority", spec.getPriority()));
    need(spec.getTraceparent().matches("([0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2})?"), "traceparent", "the form of W3C");
    put("traceparent", spec.getTraceparent());
    put("uniqueKey", text("unique_key", spec.getUniqueKey(), 1 << 10));
    put("groupId", name("group_id", spec.getGroupId()));
    convertMetadata();
    convertTimes();
    convertRetry(spec.getRetry());
    if (spec.hasUnique()) convertUnique(spec.getUnique());
    need(spec.getAfterCount() <= 100, "after", "at most 100 conditions: use a group");
    spec.getAfterList().forEach(this::convertCondition);
  }

  /** Returns a name that needs no quotes in SQL, and leaves room for the name of the table's index. */
  static String checkTable(String name) {
    if (name.matches("([a-z_][a-z0-9_]{0,62}\\.)?[a-z_][a-z0-9_]{0,49}")) return name;
    throw new IllegalArgumentException("outboxTable: expected NAME or SCHEMA.NAME of a-z, 0-9 and \"_\", with a NAME of up to 50 characters");
  }

  void insert(Connection connection, String table) {
    try {
      if (connection.getAutoCommit()) {
        throw new IllegalArgumentException("connection: expected that of an open transaction, but it has auto-commit, so no rollback would "
            + "remove the job. With Spring, pass DataSourceUtils.getConnection(dataSource) in a @Transactional method");
      }
      if (SpringTransaction.isNotOpen(connection)) {
        throw new IllegalArgumentException("connection: expected that of an open transaction, but Spring has ended it or has begun none. Call "
            + "this before the commit, as in the phase BEFORE_COMMIT, or in a method with @Transactional(propagation = REQUIRES_NEW)");
      }
      try (PreparedStatement insert = connection.prepareStatement("INSERT INTO " + table
          + " (function, key, payload, payload_bytes, options) VALUES (?, nullif(?, ''), CAST(? AS json), ?, CAST(? AS jsonb))")) {
        insert.setString(1, spec.getFunction());
        insert.setString(2, spec.getKey());
        insert.setString(3, isJson ? spec.getPayload().toStringUtf8() : null);
        insert.setBytes(4, isJson || spec.getPayload().isEmpty() ? null : spec.getPayload().toByteArray());
        insert.setString(5, options.toString());
        insert.executeUpdate();
      }
    } catch (SQLException e) {
      throw new GearmeshException(Code.ABORTED, "DATABASE", "the insertion into " + table + ", the table of \"gearmesh outbox schema\", has failed: "
          + e.getMessage(), e);
    }
  }

  private void convertMetadata() {
    if (spec.getMetadataCount() == 0) return;
    var metadata = options.putObject("metadata");
    var all = new StringBuilder();
    spec.getMetadataMap().forEach((key, value) -> {
      need(!name("metadata", key).isEmpty(), "metadata", "names that are not empty");
      need(!key.equals("gearmesh-cost") || value.matches("\\d{1,9}"), "metadata", "a gearmesh-cost of 0 to 999999999");
      metadata.put(key, text("metadata", value, 8 << 10));
      all.append(key).append(value);
    });
    text("metadata", all.toString(), 8 << 10);
  }

  private void convertTimes() {
    need(!spec.hasDelay() || !spec.hasRunAt(), "delay", "either this field or run_at");
    if (spec.hasDelay()) options.put("delayMs", millis("delay", spec.getDelay(), 3_650));
    if (spec.hasRunTimeout()) options.put("runTimeoutMs", millis("run_timeout", spec.getRunTimeout(), 365));
    if (spec.hasResultRetention()) options.put("resultRetentionMs", millis("result_retention", spec.getResultRetention(), 365));
    if (spec.hasRunAt()) put("runAt", time("run_at", spec.getRunAt()));
    if (spec.hasStartDeadline()) put("startDeadline", time("start_deadline", spec.getStartDeadline()));
  }

  /** Omits the fallbacks of the library. For {@code longRetry}, the relay fills in the same values. */
  private void convertRetry(RetryPolicy policy) {
    var retry = options.putObject("retry");
    int attempts = policy.getMaxAttempts();
    long initialMs = millis("retry.initial_backoff", policy.getInitialBackoff(), 365);
    long maxMs = millis("retry.max_backoff", policy.getMaxBackoff(), 365);
    boolean isOnce = attempts == Attempts.ATTEMPTS_AT_MOST_ONCE_VALUE;
    need(isOnce || (attempts >= 1 && attempts <= 10_000), "retry.max_attempts", "1 to 10000");
    need(maxMs == 0 || maxMs >= initialMs, "retry.max_backoff", "at least initial_backoff");
    need(policy.getMultiplier() >= 1 && policy.getMultiplier() <= 1_000, "retry.multiplier", "1 to 1000");
    need(policy.getJitter() >= 0 && policy.getJitter() <= 1, "retry.jitter", "0 to 1");
    int chosen = ~policy.getFallbacks();
    if (isOnce) retry.put("atMostOnce", true);
    else if ((chosen & 1) != 0) retry.put("maxAttempts", attempts);
    if ((chosen & 2) != 0) retry.put("initialBackoffMs", initialMs);
    if ((chosen & 4) != 0) retry.put("maxBackoffMs", maxMs);
    if ((chosen & 8) != 0) retry.put("multiplier", policy.getMultiplier());
    if (policy.hasJitter()) retry.put("jitter", policy.getJitter());
    if (retry.isEmpty()) options.remove("retry");
  }

  private void convertUnique(Unique rule) {
    boolean isWaiting = rule.getScope() == UniqueScope.UNIQUE_SCOPE_WAITING;
    long maxDelayMs = millis("unique.max_delay", rule.getMaxDelay(), 3_650);
    long windowMs = millis("unique.window", rule.getWindow(), 365);
    need(!spec.getUniqueKey().isEmpty(), "unique_key", "a key with the field unique");
    need(rule.getScope() != UniqueScope.UNRECOGNIZED, "unique.scope", "a known value");
    need(!isWaiting || spec.getAfterCount() == 0, "after", "none with the unique scope WAITING");
    need(maxDelayMs == 0 || (rule.getReplace() && maxDelayMs >= millis("delay", spec.getDelay(), 3_650)), "unique.max_delay", "replace, and at least delay");
    need(windowMs == 0 || !(isWaiting || rule.getReplace()), "unique.window", "neither replace nor the scope WAITING");
    need(windowMs > 0 || !rule.getFromEnd(), "unique.from_end", "a window");
    var unique = options.putObject("unique").put("scope", isWaiting ? "waiting" : "live").put("replace", rule.getReplace()).put("fromEnd", rule.getFromEnd());
    if (maxDelayMs > 0) unique.put("maxDelayMs", maxDelayMs);
    if (windowMs > 0) unique.put("windowMs", windowMs);
  }

  private void convertCondition(After after) {
    boolean isGroup = !name("after", after.getGroupId()).isEmpty();
    need(isGroup ? after.getJobId().isEmpty() : after.getJobId().matches("(?i)[0-7][0-9A-HJKMNP-TV-Z]{25}"), "after", "either a job_id that is a ULID, or a group_id");
    if (after.getOn() == On.ON_EACH) {
      need(!isGroup && spec.getAfterList().stream().filter(one -> one.getOn() == On.ON_EACH).count() == 1, "after", "ON_EACH only once, and on a job");
      need(!spec.getGroupId().isEmpty() && spec.getUniqueKey().isEmpty(), "after", "a group_id and no unique_key with ON_EACH");
    }
    var condition = options.withArray("after").addObject().put(isGroup ? "groupId" : "jobId", isGroup ? after.getGroupId() : after.getJobId());
    if (after.getOnValue() != 0) condition.put("on", word("after", after.getOn()));
  }

  private void put(String option, String value) {
    if (!value.isEmpty()) options.put(option, value);
  }

  /** Returns "high" for PRIORITY_HIGH. */
  private static String word(String field, Enum<?> value) {
    need(value.name().contains("_"), field, "a known value");
    return value.name().substring(value.name().indexOf('_') + 1).toLowerCase(Locale.ROOT);
  }

  private static String time(String field, Timestamp time) {
    need(time.getSeconds() >= -62_135_596_800L && time.getSeconds() <= 253_402_300_799L, field, "a year from 1 to 9999");
    return Instant.ofEpochSecond(time.getSeconds(), time.getNanos()).toString();
  }

  /** Rounds up, as a node does. */
  private static long millis(String field, Duration duration, int daysMax) {
    double ms = duration.getSeconds() * 1e3 + duration.getNanos() / 1e6;
    need(ms >= 0 && ms <= (double) (daysMax * DAY_MS), field, "0 to " + daysMax + " days");
    return (long) Math.ceil(ms);
  }

  private static String name(String field, String name) {
    need(name.chars().noneMatch(Character::isISOControl), field, "no control characters");
    return text(field, name, 255);
  }

  /** PostgreSQL can store neither NUL nor half of a surrogate pair. */
  private static String text(String field, String text, int bytesMax) {
    need(text.getBytes(UTF_8).length <= bytesMax, field, "at most " + bytesMax + " bytes");
    need(text.indexOf(0) < 0 && UTF_8.newEncoder().canEncode(text), field, "valid Unicode without NUL");
    return text;
  }

  private static void need(boolean isMet, String field, String expected) {
    if (!isMet) throw new GearmeshException(Code.INVALID_ARGUMENT, "INVALID_FIELD", field + ": expected " + expected, null);
  }
}
