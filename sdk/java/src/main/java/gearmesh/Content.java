package gearmesh;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.exc.StreamConstraintsException;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.lang.reflect.Type;
import java.util.Arrays;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** An encoded input or result, with its media type. The encodings are those of the other SDKs. */
record Content(ByteString bytes, String type) {
  static final Content NONE = new Content(ByteString.EMPTY, "");
  static final String INVALID_RESULT = "application/vnd.gearmesh.invalid-result";

  /** Returns what a job stores in place of a result that cannot travel. It omits the values that Jackson quotes. */
  static Content invalidResult(String problem) {
    return new Content(ByteString.copyFromUtf8(Ending.cut(problem.replaceAll("(?s)value \\(.*\\)|String \".*\":", "value"), 1_300)), INVALID_RESULT);
  }

  /** Throws an IllegalArgumentException that begins with {@code what} if the value has no JSON, or would change. */
  static Content of(Json json, Type type, @Nullable Object value, String what) {
    if (type.equals(Void.class)) return NONE;
    if (type.equals(byte[].class)) {
      return value instanceof byte[] raw && raw.length > 0 ? new Content(ByteString.copyFrom(raw), "application/octet-stream") : NONE;
    }
    try {
      return new Content(new RoundTrip(json).write(value, type), "application/json");
    } catch (IOException | RuntimeException | StackOverflowError | LinkageError e) {
      throw new IllegalArgumentException(what + " cannot be encoded: " + Objects.requireNonNullElse(e.getMessage(), e), e);
    }
  }

  /** Decodes the content. Only a string depends on the media type, because curl and Gearman clients rarely set it. */
  @Nullable Object as(Json json, Type wanted, String what) {
    if (wanted.equals(Void.class)) return null;
    if (wanted.equals(byte[].class)) return bytes.toByteArray();
    if (wanted.equals(String.class) && !type.contains("json")) {
      if (!bytes.isValidUtf8()) throw new IllegalArgumentException(what + " is not UTF-8: declare it as byte[]");
      return bytes.toStringUtf8();
    }
    try {
      return bytes.isEmpty() ? null : read(json, wanted);
    } catch (IOException | RuntimeException e) {
      String problem = what + " is no " + wanted.getTypeName() + ": ";
      String syntax = syntaxError();
      throw syntax != null ? new IllegalArgumentException(problem + syntax) : new IllegalArgumentException(problem + e.getMessage(), e);
    }
  }

  /** A mapper can omit a default or write a second name. JSON that it writes again, in any order, has lost nothing. */
  private @Nullable Object read(Json json, Type wanted) throws IOException {
    try {
      return json.read(bytes, wanted, true);
    } catch (IOException | RuntimeException e) {
      Object value = json.read(bytes, wanted, false);
      byte[][] both = {bytes.toByteArray(), json.write(value, wanted)};
      for (byte[] one : both) Arrays.sort(one);
      if (Arrays.equals(both[0], both[1])) return value;
      throw e;
    }
  }

  /** Returns true if the content is certainly one value of JSON in UTF-8, without a byte order mark. */
  boolean isJson() {
    String text = bytes.isValidUtf8() ? bytes.toStringUtf8() : "";
    try (JsonParser parser = new JsonFactory().createParser(text)) {
      return parser.nextToken() != null && parser.skipChildren().nextToken() == null;
    } catch (IOException e) {
      return false;
    }
  }

  /** Returns null if the content is JSON. Unlike the errors of Jackson, the result quotes no content. */
  private @Nullable String syntaxError() {
    try (JsonParser parser = new JsonFactory().createParser(bytes.newInput())) {
      try {
        parser.nextToken();
        if (parser.skipChildren().nextToken() == null) return null;
      } catch (StreamConstraintsException e) {
        return null;
      } catch (IOException e) {
        // The parser has stopped at the error.
      }
      return "it is not JSON at line " + parser.currentLocation().getLineNr() + ", column " + parser.currentLocation().getColumnNr();
    } catch (IOException e) {
      return "it is not JSON";
    }
  }
}
