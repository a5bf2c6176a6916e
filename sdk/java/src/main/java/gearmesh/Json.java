package gearmesh;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import org.jspecify.annotations.Nullable;

/** A library for JSON. */
interface Json {
  byte[] write(@Nullable Object value, Type type) throws IOException;

  @Nullable Object read(ByteString json, Type type) throws IOException;

  /** Returns true if the type has arguments, which the class of the value lacks. Without them, a list would lose the type ids of its elements. */
  static boolean needsDeclaredType(Object value, Type type) {
    return type instanceof ParameterizedType generic && ((Class<?>) generic.getRawType()).isInstance(value);
  }
}
