package gearmesh;

import java.io.InputStream;
import java.lang.reflect.Type;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.ObjectMapper;

/** JSON with the application's mapper of Jackson 3, which is an optional dependency. */
record Jackson3(ObjectMapper mapper) implements Json {
  @Override
  public byte[] write(@Nullable Object value) {
    return mapper.writeValueAsBytes(value);
  }

  @Override
  public @Nullable Object read(InputStream json, Type type) {
    return mapper.readValue(json, mapper.constructType(type));
  }
}
