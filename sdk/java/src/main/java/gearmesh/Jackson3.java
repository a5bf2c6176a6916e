package gearmesh;

import com.google.protobuf.ByteString;
import java.lang.reflect.Type;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.cfg.DateTimeFeature;
import tools.jackson.databind.deser.DeserializationProblemHandler;

/** JSON with the application's mapper of Jackson 3, which is an optional dependency. */
record Jackson3(ObjectMapper mapper) implements Json {
  private static final DeserializationProblemHandler SPELLING = new DeserializationProblemHandler() {
    @Override
    public boolean handleUnknownProperty(DeserializationContext context, JsonParser parser, @Nullable ValueDeserializer<?> of, Object bean, String name) {
      return of != null && Json.checkSpelling(name, of.getKnownPropertyNames());
    }
  };

  @Override
  public byte[] write(@Nullable Object value, Type type) {
    if (value == null || !Json.needsDeclaredType(value, type)) return mapper.writeValueAsBytes(value);
    return mapper.writer().forType(mapper.getTypeFactory().constructSpecializedType(mapper.constructType(type), value.getClass())).writeValueAsBytes(value);
  }

  @Override
  public @Nullable Object read(ByteString json, Type type, boolean isForeign) {
    var reader = mapper.readerFor(mapper.constructType(type)).without(DeserializationFeature.ACCEPT_FLOAT_AS_INT)
        .without(DateTimeFeature.ADJUST_DATES_TO_CONTEXT_TIME_ZONE);
    return (isForeign ? reader.with(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES).withHandler(SPELLING) : reader).readValue(json.newInput());
  }
}
