package gearmesh;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.time.ZonedDateTime;
import java.util.*;
import org.jspecify.annotations.Nullable;

/** Writes a value only if it equals what the mapper reads from its JSON. It compares fields, because an {@code equals} may omit some. */
final class RoundTrip {
  private static final ClassValue<List<Field>> FIELDS = new ClassValue<>() {
    @Override
    protected List<Field> computeValue(Class<?> type) {
      return Names.inherited(type, Class::getDeclaredFields).filter(field -> !isOmitted(type, field) && field.trySetAccessible()).toList();
    }
  };

  /** The place of a part in the value. Only an error needs its text. */
  private record Path(@Nullable Path parent, @Nullable Object key, boolean isField) {
    static final Path ROOT = new Path(null, null, false);

    Path element(@Nullable Object at) {
      return new Path(this, at, false);
    }

    @Override
    public String toString() {
      return parent == null ? "value" : isField ? parent + "." + key : parent + "[" + key + "]";
    }
  }

  private final Json json;
  /** The objects on the way to the present one. A reference back to one of them ends the comparison. */
  private final Set<Object> parents = Collections.newSetFromMap(new IdentityHashMap<>());

  RoundTrip(Json json) {
    this.json = json;
  }

  /** Throws an exception that names the path and the cure if the value would change. */
  ByteString write(@Nullable Object value, Type type) throws IOException {
    return write(value, type, Path.ROOT);
  }

  private ByteString write(@Nullable Object value, Type type, Path path) throws IOException {
    ByteString bytes = ByteString.copyFrom(json.write(value, type));
    if (!(value instanceof String && type.equals(String.class))) compare(value, json.read(bytes, type, false), path);
    return bytes;
  }

  private void compare(@Nullable Object sent, @Nullable Object read, Path path) throws IOException {
    // Most parts end here, before the many checks of their class.
    if ((sent instanceof String || sent instanceof Integer || sent instanceof Long || sent instanceof Boolean) && sent.equals(read)) return;
    if (sent instanceof Optional<?> some) sent = some.orElse(null);
    if (read instanceof Optional<?> some) read = some.orElse(null);
    if (sent == null && read == null) return;
    if (sent == null || read == null) {
      // A reader may represent null as an empty value.
      if (sent != null || !Set.of("null", "[]", "{}").contains(ByteString.copyFrom(json.write(read, Object.class)).toStringUtf8())) throw lost(path);
    } else if (sent instanceof Map<?, ?> map && read instanceof Map<?, ?> other) {
      var copy = new HashMap<Object, Object>(other);
      if (map.size() != other.size()) throw lost(path);
      for (var entry : map.entrySet()) {
        Object key = copy.containsKey(entry.getKey()) ? entry.getKey() : String.valueOf(entry.getKey());
        compare(entry.getValue(), copy.get(key), path.element(key));
      }
    } else if (sent instanceof Object[] array && read instanceof Object[] other) {
      compare(Arrays.asList(array), Arrays.asList(other), path);
    } else if (sent instanceof Collection<?> all && read instanceof Collection<?> other) {
      if (all.size() != other.size()) throw lost(path);
      Iterator<?> next = other.iterator();
      var equal = new HashMap<Object, Object>();
      if (other instanceof Set) other.forEach(one -> equal.put(one, one));
      int index = 0;
      for (Object one : all) compare(one, other instanceof Set ? partner(one, equal) : next.next(), path.element(index++));
    } else if (sent instanceof Number && read instanceof Number && isOfJava(sent) && !sent.getClass().equals(read.getClass())) {
      if (new BigDecimal(sent.toString()).compareTo(new BigDecimal(read.toString())) != 0) throw lost(path);
    } else if (!sent.getClass().isInstance(read) && (read instanceof Map || read instanceof List || read instanceof String || read instanceof Number)) {
      // A place of the type Object gets plain JSON, which must still have all of the value.
      if (sent instanceof Double || sent instanceof Float) throw lost(path);
      if (!isOfJava(sent) || !(read instanceof String) || sent instanceof ZonedDateTime) write(sent, sent.getClass(), path);
    } else if (sent instanceof ZonedDateTime time && read instanceof ZonedDateTime other) {
      if (time.isEqual(other) && time.getZone().normalized().equals(other.getZone().normalized())) return;
      throw new IOException(path + " would lose its zone: use an OffsetDateTime, or annotate it with @JsonFormat(with = WRITE_DATES_WITH_ZONE_ID)");
    } else if (isOfJava(sent)) {
      boolean hasEquals = sent.getClass().isArray() || (sent instanceof Comparable && !(sent instanceof CharSequence));
      if (hasEquals ? !Objects.deepEquals(sent, read) : !sent.toString().equals(read.toString())) throw lost(path);
    } else if (!isOfJackson(sent) && parents.add(sent)) {
      try {
        if (!sent.getClass().equals(read.getClass())) {
          throw new IOException(path + " would arrive as a " + read.getClass().getName() + ": declare its own class, or add @JsonTypeInfo");
        }
        for (Field field : FIELDS.get(sent.getClass())) compare(field.get(sent), field.get(read), new Path(path, field.getName(), true));
      } catch (IllegalAccessException e) {
        throw new IOException(e);
      } finally {
        parents.remove(sent);
      }
    }
  }

  /** Returns the element of a set that corresponds to {@code sent}. Without an {@code equals} in its class, that needs a search. */
  private @Nullable Object partner(@Nullable Object sent, Map<Object, Object> read) {
    if (read.containsKey(sent)) return read.get(sent);
    for (Object one : read.keySet()) {
      try {
        compare(sent, one, Path.ROOT);
        return one;
      } catch (IOException differs) {
        // Another element may match.
      }
    }
    return read.keySet().iterator().next();
  }

  private static boolean isOfJava(Object value) {
    return value instanceof Enum || value.getClass().getClassLoader() == null || value.getClass().getName().startsWith("java.");
  }

  private static boolean isOfJackson(Object value) {
    String name = value.getClass().getName();
    return name.startsWith("com.fasterxml.jackson.") || name.startsWith("tools.jackson.");
  }

  /** Returns true for a field that the class excludes on purpose, or that a compiler has added. */
  private static boolean isOmitted(Class<?> type, Field field) {
    String name = field.getName();
    var ignored = Names.inherited(type, one -> one.getDeclaredAnnotationsByType(JsonIgnoreProperties.class)).flatMap(one -> Arrays.stream(one.value()));
    return (field.getModifiers() & (Modifier.STATIC | Modifier.TRANSIENT)) != 0 || name.contains("$") || field.isAnnotationPresent(JsonIgnore.class)
        || ignored.anyMatch(name::equals) || Arrays.stream(type.getMethods()).anyMatch(one -> one.isAnnotationPresent(JsonIgnore.class)
            && (one.getName().equals(name) || one.getName().replaceFirst("^(get|is)", "").equalsIgnoreCase(name)));
  }

  private static IOException lost(Path path) {
    return new IOException(path + " would arrive with another value: let the mapper write and read it unchanged, for example with @JsonProperty "
        + "on a private field, or exclude it with @JsonIgnore");
  }
}
