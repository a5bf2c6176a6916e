package gearmesh;

import com.google.protobuf.ByteString;
import java.lang.reflect.Type;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.ObjectMapper;

/** JSON with the application's mapper of Jackson 3, which is an optional dependency. */
record Jackson3(ObjectMapper mapper) implements Json {
  @Override
  public byte[] write(@Nullable Object value, Type type) {
    if (value == null || !Json.needsDeclaredType(value, type)) return mapper.writeValueAsBytes(value);
    return mapper.writer().forType(mapper.getTypeFactory().constructSpecializedType(mapper.constructType(type), value.getClass())).writeValueAsBytes(value);
  }

  @Override
  public @Nullable Object read(ByteString json, Type type) {
    return mapper.readValue(json.newInput(), mapper.constructType(type));
  }
}
