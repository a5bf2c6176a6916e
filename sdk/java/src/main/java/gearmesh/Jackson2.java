package gearmesh;

import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonGenerationException;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.core.util.JsonGeneratorDelegate;
import com.fasterxml.jackson.databind.BeanDescription;
import com.fasterxml.jackson.databind.DeserializationConfig;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.cfg.CoercionAction;
import com.fasterxml.jackson.databind.cfg.CoercionInputShape;
import com.fasterxml.jackson.databind.deser.BeanDeserializerModifier;
import com.fasterxml.jackson.databind.deser.std.DelegatingDeserializer;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.datatype.jdk8.Jdk8Module;
import com.fasterxml.jackson.datatype.jsr310.JavaTimeModule;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.ZonedDateTime;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** JSON with Jackson 2. */
record Jackson2(ObjectMapper mapper) implements Json {
  /** Returns the default, whose encodings the other SDKs read without a loss. */
  static Json portable() {
    var factory = JsonFactory.builder().addDecorator((from, generator) -> new FiniteNumbers(generator))
        .streamReadConstraints(StreamReadConstraints.builder().maxStringLength(Integer.MAX_VALUE).build()).build();
    return new Jackson2(JsonMapper.builder(factory)
        .addModules(new JavaTimeModule(), new Jdk8Module(), new SimpleModule().setDeserializerModifier(new TimesAsText()))
        .disable(SerializationFeature.WRITE_DATES_AS_TIMESTAMPS, SerializationFeature.WRITE_DURATIONS_AS_TIMESTAMPS)
        .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES, DeserializationFeature.ACCEPT_FLOAT_AS_INT,
            DeserializationFeature.ADJUST_DATES_TO_CONTEXT_TIME_ZONE)
        .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS, DeserializationFeature.FAIL_ON_NUMBERS_FOR_ENUMS)
        .withCoercionConfigDefaults(rules -> rules.setCoercion(CoercionInputShape.EmptyString, CoercionAction.Fail))
        .withConfigOverride(BigDecimal.class, type -> type.setFormat(JsonFormat.Value.forShape(JsonFormat.Shape.STRING)))
        .build());
  }

  @Override
  public byte[] write(@Nullable Object value) throws IOException {
    return mapper.writeValueAsBytes(value);
  }

  @Override
  public @Nullable Object read(InputStream json, Type type) throws IOException {
    return mapper.readValue(json, mapper.constructType(type));
  }

  /** Rejects NaN and the infinities, which Jackson would write as strings. */
  private static final class FiniteNumbers extends JsonGeneratorDelegate {
    FiniteNumbers(JsonGenerator generator) {
      super(generator, false);
    }

    @Override
    public void writeNumber(double value) throws IOException {
      check(value);
      super.writeNumber(value);
    }

    @Override
    public void writeNumber(float value) throws IOException {
      check(value);
      super.writeNumber(value);
    }

    @Override
    public void writeArray(double[] values, int offset, int length) throws IOException {
      for (int i = offset; i < offset + length; i++) check(values[i]);
      super.writeArray(values, offset, length);
    }

    private void check(double value) throws IOException {
      if (!Double.isFinite(value)) throw new JsonGenerationException("JSON has no number " + value, this);
    }
  }

  /** Rejects a number as a time. Jackson would read it as seconds, but Go sends nanoseconds and JavaScript milliseconds. */
  @SuppressWarnings("serial")
  private static final class TimesAsText extends BeanDeserializerModifier {
    private static final Set<Class<?>> TIMES = Set.of(Duration.class, Instant.class, OffsetDateTime.class, ZonedDateTime.class);

    @Override
    public JsonDeserializer<?> modifyDeserializer(DeserializationConfig config, BeanDescription type, JsonDeserializer<?> usual) {
      return TIMES.contains(type.getBeanClass()) ? new NoNumber(usual) : usual;
    }
  }

  @SuppressWarnings("serial")
  private static final class NoNumber extends DelegatingDeserializer {
    NoNumber(JsonDeserializer<?> usual) {
      super(usual);
    }

    @Override
    protected JsonDeserializer<?> newDelegatingInstance(JsonDeserializer<?> usual) {
      return new NoNumber(usual);
    }

    @Override
    public Object deserialize(JsonParser parser, DeserializationContext context) throws IOException {
      if (!parser.getText().matches("-?[\\d.eE+]+")) return super.deserialize(parser, context);
      return context.reportInputMismatch(this, "expected a %s as ISO 8601 text, because a number has no unit", handledType().getSimpleName());
    }
  }
}
