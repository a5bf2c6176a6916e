package gearmesh;

import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Type;
import org.jspecify.annotations.Nullable;

/** A library for JSON. */
interface Json {
  byte[] write(@Nullable Object value) throws IOException;

  @Nullable Object read(InputStream json, Type type) throws IOException;
}
