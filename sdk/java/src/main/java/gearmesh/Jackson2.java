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
import com.fasterxml.jackson.databind.Module;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectWriter;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.cfg.CoercionAction;
import com.fasterxml.jackson.databind.cfg.CoercionInputShape;
import com.fasterxml.jackson.databind.deser.BeanDeserializerModifier;
import com.fasterxml.jackson.databind.deser.DeserializationProblemHandler;
import com.fasterxml.jackson.databind.deser.std.DelegatingDeserializer;
import com.fasterxml.jackson.databind.exc.InvalidDefinitionException;
import com.fasterxml.jackson.databind.exc.MismatchedInputException;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.datatype.jdk8.Jdk8Module;
import com.fasterxml.jackson.datatype.jsr310.JavaTimeModule;
import com.google.protobuf.ByteString;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.ZonedDateTime;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * JSON with Jackson 2.
 *
 * @param mapper writes
 * @param fallback reads what {@code reader} rejects, such as a string for a class whose constructor takes one. Null with the mapper of an
 *     application
 */
record Jackson2(ObjectMapper mapper, ObjectMapper reader, @Nullable ObjectMapper fallback) implements Json {
  private static final DeserializationProblemHandler SPELLING = new DeserializationProblemHandler() {
    @Override
    public boolean handleUnknownProperty(DeserializationContext context, JsonParser parser, @Nullable JsonDeserializer<?> of, Object bean, String name) {
      return of != null && Json.checkSpelling(name, of.getKnownPropertyNames());
    }
  };

  Jackson2(ObjectMapper mapper) {
    this(mapper, mapper, null);
  }

  /** Returns the default, whose encodings the other SDKs read without a loss. It runs with Jackson 2.15, which Spring Boot 3.2 imposes. */
  static Json portable() {
    return new Jackson2(portable(Names.Use.WRITE), portable(Names.Use.READ), portable(Names.Use.READ_WITHOUT_CONSTRUCTORS));
  }

  private static ObjectMapper portable(Names.Use use) {
    var factory = JsonFactory.builder().streamReadConstraints(StreamReadConstraints.builder().maxStringLength(Integer.MAX_VALUE).build()).build();
    var times = new SimpleModule().setDeserializerModifier(new TimesAsText());
    var mapper = JsonMapper.builder(factory).addModules(new JavaTimeModule(), new Jdk8Module(), times)
        .addModules(use == Names.Use.READ_WITHOUT_CONSTRUCTORS ? List.of() : kotlinModule())
        .disable(SerializationFeature.WRITE_DATES_AS_TIMESTAMPS, SerializationFeature.WRITE_DURATIONS_AS_TIMESTAMPS)
        .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES).enable(DeserializationFeature.FAIL_ON_NUMBERS_FOR_ENUMS)
        .withCoercionConfigDefaults(rules -> rules.setCoercion(CoercionInputShape.EmptyString, CoercionAction.Fail))
        .withConfigOverride(BigDecimal.class, type -> type.setFormat(JsonFormat.Value.forShape(JsonFormat.Shape.STRING)))
        .build();
    return mapper.setAnnotationIntrospector(new Names(mapper.getDeserializationConfig().getAnnotationIntrospector(), use));
  }

  /** Returns the module for Kotlin if the application has it. Other modules on the class path could change the encodings. */
  private static List<Module> kotlinModule() {
    try {
      Class<?> builder = Class.forName("com.fasterxml.jackson.module.kotlin.KotlinModule$Builder");
      return List.of((Module) builder.getMethod("build").invoke(builder.getConstructor().newInstance()));
    } catch (ClassNotFoundException e) {
      return List.of();
    } catch (ReflectiveOperationException | LinkageError e) {
      Nodes.LOG.warn("jackson-module-kotlin is on the class path, but cannot be loaded", e);
      return List.of();
    }
  }

  @Override
  public byte[] write(@Nullable Object value, Type type) throws IOException {
    ObjectWriter writer = mapper.writer();
    if (value != null && Json.needsDeclaredType(value, type)) {
      writer = writer.forType(mapper.getTypeFactory().constructSpecializedType(mapper.constructType(type), value.getClass()));
    }
    if (fallback == null) return writer.writeValueAsBytes(value);
    var bytes = new ByteArrayOutputStream();
    try (JsonGenerator generator = new FiniteNumbers(writer.createGenerator(bytes))) {
      writer.writeValue(generator, value);
    }
    return bytes.toByteArray();
  }

  @Override
  public @Nullable Object read(ByteString json, Type type, boolean isForeign) throws IOException {
    try {
      return readOne(reader, json, type, isForeign);
    } catch (MismatchedInputException | InvalidDefinitionException e) {
      if (fallback == null) throw e;
      try {
        return readOne(fallback, json, type, isForeign);
      } catch (IOException again) {
        if (!String.valueOf(e.getMessage()).contains("Creator")) throw e;
        if (String.valueOf(e.getMessage()).contains("abstract types")) throw new IOException("a type with subtypes needs @JsonTypeInfo. " + e.getMessage(), e);
        throw new IOException("use a record, or one constructor whose parameters are named as the fields, compiled with -parameters. Kotlin "
            + "needs com.fasterxml.jackson.module:jackson-module-kotlin. " + e.getMessage(), e);
      }
    }
  }

  /** FAIL_ON_TRAILING_TOKENS would also apply to a deserializer that reads a part with the mapper, as that of a value class does. */
  private static @Nullable Object readOne(ObjectMapper mapper, ByteString json, Type type, boolean isForeign) throws IOException {
    var reader = mapper.readerFor(mapper.constructType(type))
        .without(DeserializationFeature.ACCEPT_FLOAT_AS_INT, DeserializationFeature.ADJUST_DATES_TO_CONTEXT_TIME_ZONE);
    if (isForeign) reader = reader.with(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES).withHandler(SPELLING);
    try (JsonParser parser = reader.createParser(json.newInput())) {
      Object value = reader.readValue(parser);
      if (parser.nextToken() != null) throw new IOException("text follows the value");
      return value;
    }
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
