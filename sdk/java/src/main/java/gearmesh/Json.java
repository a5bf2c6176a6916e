package gearmesh;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A library for JSON. */
interface Json {
  byte[] write(@Nullable Object value, Type type) throws IOException;

  /** With {@code isForeign}, it also rejects a missing primitive, and a field that differs from a known one only in its spelling */
  @Nullable Object read(ByteString json, Type type, boolean isForeign) throws IOException;

  /** Throws for an unknown field such as "price_cents" if the class has "priceCents", which would stay empty. Returns false. */
  static boolean checkSpelling(String unknown, @Nullable Collection<Object> known) {
    for (Object name : known == null ? List.of() : known) {
      if (!name.toString().replaceAll("[-_]", "").equalsIgnoreCase(unknown.replaceAll("[-_]", ""))) continue;
      throw new IllegalArgumentException("the field " + unknown + " is named " + name + " here: rename it, or add @JsonAlias");
    }
    return false;
  }

  /** Returns true if the type has arguments, which the class of the value lacks. Without them, a list would lose the type ids of its elements. */
  static boolean needsDeclaredType(Object value, Type type) {
    return type instanceof ParameterizedType generic && ((Class<?>) generic.getRawType()).isInstance(value);
  }
}
