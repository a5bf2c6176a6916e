package gearmesh;

import com.fasterxml.jackson.annotation.JacksonAnnotation;
import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonValue;
import com.fasterxml.jackson.databind.AnnotationIntrospector;
import com.fasterxml.jackson.databind.PropertyName;
import com.fasterxml.jackson.databind.annotation.JsonSerialize;
import com.fasterxml.jackson.databind.cfg.MapperConfig;
import com.fasterxml.jackson.databind.introspect.Annotated;
import com.fasterxml.jackson.databind.introspect.AnnotatedField;
import com.fasterxml.jackson.databind.introspect.AnnotatedMember;
import com.fasterxml.jackson.databind.introspect.AnnotatedMethod;
import com.fasterxml.jackson.databind.introspect.AnnotatedParameter;
import com.fasterxml.jackson.databind.introspect.AnnotationIntrospectorPair;
import com.fasterxml.jackson.databind.introspect.NopAnnotationIntrospector;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Links the properties of the default mapper to fields and to the parameters of constructors. Jackson writes {@code isDryRun()} as
 * "dryRun" and {@code getXPos()} as "xpos", and would read neither into {@code isDryRun} or {@code xPos}. For reading, these members therefore
 * get the name of their getter, and their own name as an alias. The written names and their order stay, because other programs have them.
 */
@SuppressWarnings("serial")
final class Names extends AnnotationIntrospectorPair {
  private static final Pattern CAPITALS = Pattern.compile("^\\p{Lu}+");

  enum Use { WRITE, READ, READ_WITHOUT_CONSTRUCTORS }

  private final Use use;

  Names(AnnotationIntrospector usual, Use use) {
    super(usual, NopAnnotationIntrospector.instance);
    this.use = use;
  }

  @Override
  public @Nullable String findImplicitPropertyName(AnnotatedMember member) {
    // The module for Kotlin would keep the prefix.
    if (member instanceof AnnotatedMethod method && isFlag(method.getAnnotated())) return hasTwin(method.getAnnotated()) ? method.getName() : null;
    if (use == Use.WRITE) return super.findImplicitPropertyName(member);
    String own = ownName(member);
    String written = own == null ? null : writtenName(member, own);
    return written != null ? written : own;
  }

  @Override
  public @Nullable List<PropertyName> findPropertyAliases(Annotated annotated) {
    List<PropertyName> usual = super.findPropertyAliases(annotated);
    if (!(annotated instanceof AnnotatedMember member)) return usual;
    String own = ownName(member);
    if (own == null) return usual;
    String written = writtenName(member, own);
    // Without the module for Kotlin, a writer ignores the annotation of a parameter.
    boolean isRenamed = member instanceof AnnotatedParameter && member.hasAnnotation(JsonProperty.class) && !member.getDeclaringClass().isRecord();
    List<PropertyName> mangled = mangledNames(member.getDeclaringClass(), own);
    if (written == null && !isRenamed && mangled.isEmpty()) return usual;
    var all = new ArrayList<PropertyName>(Objects.requireNonNullElse(usual, List.of()));
    all.addAll(mangled);
    all.add(PropertyName.construct(own));
    if (written != null) all.add(PropertyName.construct(written));
    return all;
  }

  @Override
  public JsonCreator.@Nullable Mode findCreatorAnnotation(MapperConfig<?> config, Annotated annotated) {
    if (isBypassed(annotated.getAnnotated())) return JsonCreator.Mode.DISABLED;
    return isOnlyConstructor(annotated.getAnnotated()) ? JsonCreator.Mode.PROPERTIES : super.findCreatorAnnotation(config, annotated);
  }

  /**
   * Returns true for a constructor in Kotlin whose class has one without parameters too. Such a class is filled like a bean. Its module
   * would pass the stored values through the constructor, which may convert them a second time.
   */
  private static boolean isBypassed(@Nullable AnnotatedElement element) {
    if (!(element instanceof Constructor<?> constructor) || constructor.getParameterCount() == 0) return false;
    Class<?> type = constructor.getDeclaringClass();
    return isPlain(constructor) && Arrays.stream(constructor.getParameters()).allMatch(Names::isPlain)
        && Arrays.stream(type.getAnnotations()).anyMatch(one -> one.annotationType().getName().equals("kotlin.Metadata"))
        && Arrays.stream(type.getConstructors()).anyMatch(one -> one.getParameterCount() == 0);
  }

  /** Kotlin appends a suffix to the getter of an internal property, and to that of a value class. */
  private static List<PropertyName> mangledNames(Class<?> type, String own) {
    return Arrays.stream(type.getMethods()).filter(one -> one.getParameterCount() == 0).map(Method::getName)
        .filter(name -> name.matches("(get|is).+[-$].+")).map(name -> lowerCapitals(name.replaceFirst("get|is", "")))
        .filter(name -> Stream.of("", "is").anyMatch(prefix -> own.equalsIgnoreCase(prefix + name.split("[-$]", 2)[0])))
        .map(PropertyName::construct).toList();
  }

  private @Nullable String ownName(AnnotatedMember member) {
    if (member instanceof AnnotatedParameter parameter && parameter.getMember() instanceof Constructor<?> constructor && isOnlyConstructor(constructor)) {
      return constructor.getParameters()[parameter.getIndex()].getName();
    }
    String usual = super.findImplicitPropertyName(member);
    return usual == null && member instanceof AnnotatedField ? member.getName() : usual;
  }

  /** Returns the name under which Jackson writes the getter of a field or parameter, or null if that is its own name. */
  private static @Nullable String writtenName(AnnotatedMember member, String own) {
    // A link would apply the annotations or the visibility of a field to its getter, and so change the JSON.
    boolean isPlainField = member instanceof AnnotatedField field && !field.isPublic() && !field.isTransient() && isPlain(field.getAnnotated());
    if (!(isPlainField || member instanceof AnnotatedParameter) || member.getDeclaringClass().isRecord() || own.isEmpty()) return null;
    for (PropertyName internal : mangledNames(member.getDeclaringClass(), own)) {
      if (isPlainField && !internal.getSimpleName().contains("-")) return internal.getSimpleName();
    }
    String capitalised = Character.toUpperCase(own.charAt(0)) + own.substring(1);
    Method[] methods = member.getDeclaringClass().getMethods();
    if (Arrays.stream(methods).anyMatch(one -> one.getName().equals("get" + capitalised) && lowerCapitals(capitalised).equals(own))) return null;
    for (Method getter : methods) {
      if (getter.getParameterCount() > 0 || getter.getReturnType() != member.getRawType()) continue;
      String rest = getter.getName().replaceFirst(isFlag(getter) ? "^is" : "^get", "");
      boolean isOwn = !rest.equals(getter.getName()) && (rest.equals(capitalised) || rest.equals(own) || getter.getName().equals(own));
      String written = lowerCapitals(rest);
      if (isOwn && !written.equals(own) && inherited(member.getDeclaringClass(), Class::getDeclaredFields).map(Field::getName).noneMatch(written::equals)) {
        return written;
      }
    }
    return null;
  }

  private static boolean isPlain(AnnotatedElement element) {
    return Arrays.stream(element.getAnnotations()).noneMatch(one -> one.annotationType().isAnnotationPresent(JacksonAnnotation.class));
  }

  private static String lowerCapitals(String name) {
    return CAPITALS.matcher(name).replaceFirst(match -> match.group().toLowerCase(Locale.ROOT));
  }

  /** Returns true for {@code isExpress()} beside {@code getExpress()} if each has its own field. Under one name, Jackson would drop the flag. */
  private static boolean hasTwin(Method flag) {
    String rest = flag.getName().substring(2);
    List<String> fields = inherited(flag.getDeclaringClass(), Class::getDeclaredFields).map(Field::getName).toList();
    return fields.contains(flag.getName()) && fields.contains(lowerCapitals(rest))
        && Arrays.stream(flag.getDeclaringClass().getMethods()).anyMatch(one -> one.getName().equals("get" + rest));
  }

  private static boolean isFlag(Method method) {
    return method.getName().matches("is[^-\\p{Ll}][^-]*") && method.getParameterCount() == 0 && !method.getDeclaringClass().isRecord()
        && (method.getReturnType() == boolean.class || method.getReturnType() == Boolean.class);
  }

  /** Returns true for the only constructor of an application's class that has no form of its own, if each parameter names a field. */
  private boolean isOnlyConstructor(@Nullable AnnotatedElement element) {
    if (use != Use.READ || !(element instanceof Constructor<?> constructor) || constructor.getParameterCount() == 0) return false;
    Class<?> type = constructor.getDeclaringClass();
    if (type.isRecord() || type.isEnum() || Modifier.isAbstract(type.getModifiers()) || type.getDeclaredConstructors().length > 1) return false;
    List<String> fields = inherited(type, Class::getDeclaredFields).map(Field::getName).toList();
    return Arrays.stream(constructor.getParameters()).allMatch(one -> one.isNamePresent() && !one.isImplicit() && isPlain(one) && fields.contains(one.getName()))
        && inherited(type, one -> new Class<?>[] {one}).noneMatch(one -> one.isAnnotationPresent(JsonSerialize.class))
        && Stream.of(Stream.of(constructor), inherited(type, Class::getDeclaredMethods), inherited(type, Class::getDeclaredFields)).flatMap(all -> all)
            .noneMatch(one -> one.isAnnotationPresent(JsonCreator.class) || one.isAnnotationPresent(JsonValue.class));
  }

  static <T> Stream<T> inherited(Class<?> type, Function<Class<?>, T[]> members) {
    return Stream.<Class<?>>iterate(type, Objects::nonNull, Class::getSuperclass).flatMap(one -> Arrays.stream(members.apply(one)));
  }
}
