package gearmesh;

import static org.junit.jupiter.api.Assertions.*;

import com.fasterxml.jackson.annotation.*;
import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.datatype.jdk8.Jdk8Module;
import com.google.protobuf.ByteString;
import java.lang.reflect.Type;
import java.time.ZonedDateTime;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.json.JsonMapper;

/** The classes of an application arrive with the values that they were sent with. */
class ClassesTest {
  @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "type")
  @JsonSubTypes(@JsonSubTypes.Type(value = Card.class, name = "card"))
  sealed interface Pay {}

  record Card(String number) implements Pay {}

  record Envelope<T>(T content) {}

  static class Base {
    public int a = 1;
  }

  static class Derived extends Base {
    public int b = 2;
  }

  /** As from Lombok's Value. */
  static final class Immutable {
    private final boolean isDryRun;
    private final int xPos;
    private final String to;

    Immutable(boolean isDryRun, int xPos, String to) {
      this.isDryRun = isDryRun;
      this.xPos = xPos;
      this.to = to.strip();
    }

    public boolean isDryRun() { return isDryRun; }
    public int getXPos() { return xPos; }
    public String getTo() { return to; }
  }

  /** As from Kotlin, if all properties have defaults. */
  static final class WithDefaults {
    private boolean isDryRun;
    private int limit = 10;

    WithDefaults() {}

    WithDefaults(boolean isDryRun, int limit) {
      throw new AssertionError();
    }

    public boolean isDryRun() { return isDryRun; }
    public int getLimit() { return limit; }
  }

  static final class Single {
    private final String to;

    Single(String to) { this.to = to; }

    public String getTo() { return to; }
  }

  static final class Id {
    private final String text;

    Id(String text) { this.text = text; }

    @JsonValue public String getText() { return text; }
  }

  static final class Order {
    private final Id id;

    Order(Id id) { this.id = id; }

    public Id getId() { return id; }
  }

  static final class Renamed {
    private final int cents;

    Renamed(int euros, int rest) { cents = 100 * euros + rest; }

    public int getCents() { return cents; }
  }

  /** Neither getter returns the field that has its name. */
  static final class Unrelated {
    private int isActive = 1;
    private boolean isOpen;
    private boolean open;

    public boolean isActive() { return isActive == 1; }
    public boolean isOpen() { return open; }
  }

  record Flag(boolean isDryRun, int xPos) {}

  record Meeting(ZonedDateTime plain, @JsonFormat(with = JsonFormat.Feature.WRITE_DATES_WITH_ZONE_ID) ZonedDateTime zoned) {}

  private static final Json JSON = Jackson2.portable();
  private static final List<Json> ALL = List.of(JSON, new Jackson2(new ObjectMapper().registerModule(new Jdk8Module())), new Jackson3(new JsonMapper()));

  private static String write(Json json, Type type, Object value) {
    return Content.of(json, type, value, "it").bytes().toStringUtf8().replace('"', '\'');
  }

  private static Object read(Json json, Type type, String text) {
    return new Content(ByteString.copyFromUtf8(text.replace('\'', '"')), "").as(json, type, "it");
  }

  /** Returns the properties of the object that the text becomes, sorted by name. */
  private static String reread(Class<?> type, String text) {
    return read(JSON, TreeMap.class, write(JSON, type, read(JSON, type, text))).toString();
  }

  @Test
  void keepsTheTypeIdsInGenericTypes() {
    var card = new Card("1");
    Map<TypeReference<?>, Object> values = Map.of(new TypeReference<List<Pay>>() {}, List.of(card),
        new TypeReference<Map<String, List<? extends Pay>>>() {}, Map.of("a", List.of(card)),
        new TypeReference<Optional<Pay>>() {}, Optional.of(card), new TypeReference<Envelope<Pay>>() {}, new Envelope<>(card));
    for (Json json : ALL) values.forEach((type, value) -> assertEquals(value, read(json, type.getType(), write(json, type.getType(), value))));
  }

  @Test
  void writesAllOfAValueThatDiffersFromItsDeclaredType() {
    for (Json json : ALL) {
      assertEquals("{'a':1,'b':2}", write(json, Base.class, new Derived()));
      assertEquals("[{'a':1,'b':2}]", write(json, new TypeReference<List<Base>>() {}.getType(), List.of(new Derived())));
      assertEquals("{'a':1}", write(json, new TypeReference<Map<String, String>>() {}.getType(), Map.of("a", 1)));
      assertEquals("[1]", write(json, new TypeReference<List<String>>() {}.getType(), List.of(1)));
    }
  }

  @Test
  void readsAClassWithOneConstructorByBothKindsOfNames() {
    assertEquals("{dryRun=true, to=ada, xpos=3}", reread(Immutable.class, "{'dryRun':true,'xpos':3,'to':' ada'}"));
    assertEquals("{dryRun=true, to=ada, xpos=3}", reread(Immutable.class, "{'isDryRun':true,'xPos':3,'to':'ada'}"));
    assertEquals("{to=ada}", reread(Single.class, "{'to':'ada'}"));
    assertEquals("{id=7}", reread(Order.class, "{'id':'7'}"));
  }

  @Test
  void readsAFlagWithoutASetter() {
    assertEquals("{dryRun=true, limit=10}", reread(WithDefaults.class, "{'dryRun':true}"));
    assertEquals("{dryRun=true, limit=10}", reread(WithDefaults.class, "{'isDryRun':true}"));
    assertEquals("{active=true, open=true}", reread(Unrelated.class, "{'active':true,'open':true}"));
  }

  @Test
  void keepsTheFormsOfRecordsAndOfConstructorsThatTakeAString() {
    assertEquals("{isDryRun=true, xPos=3}", reread(Flag.class, "{'isDryRun':true,'xPos':3}"));
    assertEquals("{to=ada}", reread(Single.class, "'ada'"));
  }

  @Test
  void rejectsAConstructorWhoseParametersAreNoProperties() {
    var error = assertThrows(IllegalArgumentException.class, () -> read(JSON, Renamed.class, write(JSON, Renamed.class, new Renamed(1, 2))));
    assertTrue(error.getMessage().contains("one constructor whose parameters are named as the fields"), error.getMessage());
  }

  @Test
  void sendsTheZoneOnlyOfAFieldThatAsksForIt() {
    var time = ZonedDateTime.parse("2030-01-02T03:04:05+01:00[Europe/Berlin]");
    var zones = new Jackson2.WarningOfLostZone();
    var mapper = new Jackson2(new ObjectMapper().registerModule(new SimpleModule().addSerializer(ZonedDateTime.class, zones)));
    write(mapper, Meeting.class, new Meeting(time.withFixedOffsetZone(), time));
    assertFalse(zones.hasWarned.get());
    write(mapper, Meeting.class, new Meeting(time, time));
    assertTrue(zones.hasWarned.get());
    String text = write(JSON, Meeting.class, new Meeting(time, time));
    assertEquals("{'plain':'2030-01-02T03:04:05+01:00','zoned':'2030-01-02T03:04:05+01:00[Europe/Berlin]'}", text);
    assertEquals(new Meeting(time.withFixedOffsetZone(), time), read(JSON, Meeting.class, text));
  }

  static class Urgent {
    private boolean isUrgent = true;
    private String to = "ada";

    public boolean isUrgent() { return isUrgent; }
    public String getTo() { return to; }
  }

  @JsonIgnoreProperties("dry")
  static class TwoGetters {
    private boolean isDry;

    public boolean isDry() { return isDry; }
    public boolean getIsDry() { return isDry; }
  }

  /** Older workers read these names, and a node compares the bytes of a repeated submission. */
  @Test
  void writesTheNamesAndTheOrderOfPlainJackson() {
    assertEquals("{'to':'ada','urgent':true}", write(JSON, Urgent.class, new Urgent()));
    assertEquals("{isDry=true}", reread(TwoGetters.class, "{'isDry':true}"));
    assertEquals("[{'a':1}]", write(JSON, new TypeReference<List<Meeting>>() {}.getType(), List.of(Map.of("a", 1))));
  }

  @Test
  void mixesAClassWithAGenericType() {
    var all = new TypeReference<List<Pay>>() {};
    try (var fake = new FakeGearmesh()) {
      assertEquals(new Card("1"), fake.run(JobType.of("f", all, Pay.class), List.of(new Card("1")), (pays, job) -> pays.get(0)).result());
      assertEquals(List.of(new Card("1")), fake.run(JobType.of("f", String.class, all), "1", (text, job) -> List.of(new Card(text))).result());
    }
  }
}
