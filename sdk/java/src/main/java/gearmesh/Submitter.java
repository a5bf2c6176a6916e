package gearmesh;

import com.google.protobuf.ByteString;
import gearmesh.v1.JobSpec;
import gearmesh.v1.RetryPolicy;
import gearmesh.v1.SubmitJobsRequest;
import gearmesh.v1.SubmitResult;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Sends submissions. Each job keeps its id in all repetitions, so the cluster creates it once. */
final class Submitter {
  private static final int BATCH_JOBS = 1_000;
  private static final int BATCH_BYTES = 1 << 20;

  /** A job on its way. It ends with either a result or an error. */
  static final class Item {
    final JobSpec.Builder spec;
    final ByteString payload;
    final boolean hasOwnId;
    boolean needsUpload;
    /** True if a try may have created the job. */
    boolean isUnknown;
    int corrections;
    @Nullable SubmitResult result;
    @Nullable GearmeshException error;

    Item(Json json, Submission<?> job) {
      Content content = Content.of(json, job.type.input, job.input, "the input of " + job.type.name());
      spec = JobSpec.newBuilder().setFunction(job.type.name()).setPayload(content.bytes()).setContentType(content.type());
      for (var change : job.type.options.changes) change.accept(spec);
      retryForADay(spec.getRetryBuilder());
      payload = spec.getPayload();
      hasOwnId = !spec.getId().isEmpty();
      needsUpload = payload.size() > Blobs.INLINE_BYTES;
    }

    boolean isOpen() {
      return result == null && error == null;
    }

    void fail(GearmeshException cause) {
      error = cause.with(isUnknown, isUnknown ? spec.getId() : null);
    }
  }

  private final Nodes nodes;
  private final long timeoutMs;
  private final Ids ids = new Ids();
  private @Nullable SharedCalls shared;

  Submitter(Nodes nodes, long timeoutMs) {
    this.nodes = nodes;
    this.timeoutMs = timeoutMs;
  }

  /** Fills the gaps of a policy. The values are marked as fallbacks, so the defaults of the function replace them. */
  private static void retryForADay(RetryPolicy.Builder retry) {
    int fallbacks = (retry.getMaxAttempts() == 0 ? 1 : 0) | (retry.hasInitialBackoff() ? 0 : 2) | (retry.hasMaxBackoff() ? 0 : 4)
        | (retry.getMultiplier() == 0 ? 8 : 0);
    if (retry.getMaxAttempts() == 0) retry.setMaxAttempts(36);
    if (!retry.hasMaxBackoff()) retry.setMaxBackoff(Times.proto(Math.max(3_600_000, Times.millis(retry.getInitialBackoff()))));
    if (!retry.hasInitialBackoff()) retry.setInitialBackoff(Times.proto(Math.min(1_000, Times.millis(retry.getMaxBackoff()))));
    if (retry.getMultiplier() == 0) retry.setMultiplier(2);
    if (fallbacks != 0) retry.setFallbacks(fallbacks);
  }

  /** Gives each item its result or its error. Each batch is tried for {@code limitMs}. After its failure, later ones are not sent. */
  void submit(List<Item> items, long limitMs) {
    try {
      for (int from = 0, to = 0; from < items.size(); from = to) {
        for (long bytes = 0; to < items.size() && to - from < BATCH_JOBS && bytes < BATCH_BYTES; to++) {
          bytes += items.get(to).spec.build().getSerializedSize();
        }
        List<Item> batch = items.subList(from, to);
        while (batch.stream().anyMatch(Item::isOpen)) {
          for (Item item : batch) if (item.isOpen()) prepare(item);
          send(batch.stream().filter(Item::isOpen).toList(), limitMs);
        }
      }
    } catch (GearmeshException e) {
      for (Item item : items) if (item.isOpen()) item.fail(e);
    }
  }

  private void prepare(Item item) {
    if (!item.needsUpload) return;
    try {
      var blob = new Call(nodes, timeoutMs).repeating(Blobs::isTemporary).run(channel -> Blobs.upload(channel, item.payload));
      item.spec.clearPayload().setPayloadBlob(blob);
      item.needsUpload = false;
    } catch (GearmeshException e) {
      if (!e.is("PAYLOAD_TOO_LARGE")) throw e;
      item.fail(e);
    }
  }

  /** Sends the jobs until each has an answer. A job that stays open needs a new id or a new upload. */
  private void send(List<Item> batch, long limitMs) {
    if (batch.isEmpty()) return;
    for (Item item : batch) if (item.spec.getId().isEmpty()) item.spec.setId(ids.next());
    var unanswered = new ArrayList<>(batch);
    var call = new Call(nodes, limitMs);
    try {
      call.run(channel -> {
        var request = SubmitJobsRequest.newBuilder().setNamespace(nodes.namespace);
        for (Item item : unanswered) request.addJobs(item.spec);
        var response = sharedCalls(channel).submit(channel, request.build());
        if (response.getResultsCount() != unanswered.size()) throw new IllegalStateException("the response lacks results");
        if (response.hasServerTime()) ids.observe(response.getServerTime());
        List<Item> sent = List.copyOf(unanswered);
        unanswered.clear();
        GearmeshException temporary = null;
        for (int i = 0; i < sent.size(); i++) {
          Item item = sent.get(i);
          if (!response.getResults(i).hasError()) {
            item.result = response.getResults(i);
            continue;
          }
          var error = GearmeshException.of(response.getResults(i).getError(), null);
          // A node cannot know whether an id that is too old was accepted before. For an id from here, only a lost answer allows that.
          item.isUnknown |= call.isUnknown() || (error.isUnknown() && (item.hasOwnId || !error.is("ID_TOO_OLD")));
          if (Call.isTemporary(error)) {
            temporary = error;
            unanswered.add(item);
          } else if (!correct(item, error)) {
            item.fail(error);
          }
        }
        if (temporary != null) throw temporary;
        return response;
      });
    } catch (GearmeshException e) {
      for (Item item : unanswered) item.isUnknown |= e.isUnknown();
      throw e;
    }
  }

  /** Calls that hang on a replaced connection must not hold up the new one, and no job may travel with the token of another thread. */
  private synchronized SharedCalls sharedCalls(Call.Try attempt) {
    if (shared == null || !shared.serves(attempt)) shared = new SharedCalls(nodes.namespace, attempt);
    return shared;
  }

  /** Removes the cause of a rejection if that is possible: a wrong clock, a lowered limit for payloads, or an expired upload. */
  private static boolean correct(Item item, GearmeshException error) {
    if (item.corrections++ == 2) return false;
    if ((error.is("ID_TOO_OLD") || error.is("ID_IN_FUTURE")) && !item.hasOwnId && !item.isUnknown) {
      item.spec.clearId();
      return true;
    }
    item.needsUpload = item.spec.hasPayloadBlob()
        ? error.is("NOT_FOUND") && error.info != null && !error.info.containsMetadata("field")
        : error.is("PAYLOAD_TOO_LARGE") && !item.payload.isEmpty();
    return item.needsUpload;
  }
}
