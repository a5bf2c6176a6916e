package gearmesh;

import java.util.Collections;
import java.util.SortedMap;

/**
 * Some jobs of {@link Gearmesh#submitAll} have failed. The reason is that of the first one. The outcome is NOT_APPLIED only if no job
 * can have been accepted.
 */
@SuppressWarnings("serial")
public final class BatchException extends GearmeshException {
  private final SortedMap<Integer, String> accepted;
  private final SortedMap<Integer, GearmeshException> errors;

  BatchException(GearmeshException first, SortedMap<Integer, String> accepted, SortedMap<Integer, GearmeshException> errors) {
    super(first, "%d of %d jobs have failed, the first with %s".formatted(errors.size(), errors.size() + accepted.size(), first.getMessage()),
        !accepted.isEmpty() || errors.values().stream().anyMatch(GearmeshException::isUnknown), null);
    this.accepted = Collections.unmodifiableSortedMap(accepted);
    this.errors = Collections.unmodifiableSortedMap(errors);
  }

  /** Returns the ids of the accepted jobs, by their position in the list. */
  public SortedMap<Integer, String> accepted() {
    return accepted;
  }

  /** Returns the errors of the other jobs, by their position in the list. */
  public SortedMap<Integer, GearmeshException> errors() {
    return errors;
  }
}
