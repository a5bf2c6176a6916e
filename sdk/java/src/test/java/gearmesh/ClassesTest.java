package gearmesh;

import static org.junit.jupiter.api.Assertions.*;

import com.fasterxml.jackson.annotation.*;
import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.datatype.jdk8.Jdk8Module;
import com.fasterxml.jackson.datatype.jsr310.JavaTimeModule;
import com.google.protobuf.ByteString;
import java.lang.reflect.Type;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.*;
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
  private static final List<Json> ALL = List.of(JSON,
      new Jackson2(new ObjectMapper().registerModule(new Jdk8Module()).disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)), new Jackson3(new JsonMapper()));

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

  static final class Purge {
    public String table = "users";
    private boolean dryRun;

    Purge dry() {
      dryRun = true;
      return this;
    }

    @Override
    public boolean equals(Object other) { return other instanceof Purge purge && purge.table.equals(table); }

    @Override
    public int hashCode() { return table.hashCode(); }
  }

  record Cents(int amount) {
    Cents { amount *= 100; }
  }

  record Purges(List<Purge> list, Set<Purge> set, Map<String, Purge> map, Purge[] array, Optional<Purge> optional, Object any) {}

  @JsonIgnoreProperties("listed")
  static final class Excluded {
    public Set<Base> parts = Set.of(new Base(), new Base());
    public Object any = Map.of(1, List.of(5L, 0.1f, new Card("1"), Thread.State.NEW, new int[] {1}, new Base[] {new Base()}));
    public StringBuilder text = new StringBuilder("a");
    @JsonManagedReference public Child child = new Child();
    @JsonIgnore private int ignored;
    private transient int cache;
    private int listed;
    private int hidden;

    @JsonIgnore public int getHidden() { return hidden; }
  }

  static final class Child {
    public int age;
    @JsonBackReference public Excluded parent;
  }

  private static void assertRefused(String problem, Json json, Type type, Object value) {
    String message = assertThrows(IllegalArgumentException.class, () -> write(json, type, value)).getMessage();
    assertTrue(message.contains(problem), message);
  }

  @Test
  void refusesAValueThatWouldChangeAndNamesItsPath() {
    Purge dry = new Purge().dry();
    for (Json json : ALL) {
      assertEquals("{'table':'users'}", write(json, Purge.class, new Purge()));
      Map.of("list[1]", new Purges(List.of(new Purge(), dry), null, null, null, null, null), "set[0]", new Purges(null, Set.of(dry), null, null, null, null),
          "map[a]", new Purges(null, null, Map.of("a", dry), null, null, null), "array[0]", new Purges(null, null, null, new Purge[] {dry}, null, null),
          "optional", new Purges(null, null, null, null, Optional.of(dry), null), "any", new Purges(null, null, null, null, null, dry))
          .forEach((path, value) -> assertRefused("value." + path + ".dryRun would arrive with another value", json, Purges.class, value));
      assertRefused("value.amount would", json, Cents.class, new Cents(5));
      assertRefused("value would arrive as a gearmesh.ClassesTest$Base", json, Base.class, new Derived());
      assertRefused("value[0] would arrive as", json, new TypeReference<List<Base>>() {}.getType(), List.of(new Derived()));
      assertRefused("cannot be encoded", json, new TypeReference<List<String>>() {}.getType(), List.of(1));
    }
  }

  @Test
  void acceptsExcludedFieldsAndValuesWithoutEquals() {
    var value = new Excluded();
    value.ignored = value.cache = value.listed = value.hidden = 1;
    value.child.parent = value;
    value.parts.iterator().next().a = 2;
    for (Json json : ALL) write(json, Excluded.class, value);
    write(JSON, JsonNode.class, new ObjectMapper().createObjectNode().put("a", 1L));
  }

  /** Each seed gives a tree of plain JSON, which must pass, and hides one changing value in it, which must be found. */
  @Test
  void findsAChangeAtAnyPlaceOfRandomTrees() {
    for (int seed = 0; seed < 200; seed++) {
      Json json = ALL.get(seed % 3);
      write(json, Object.class, tree(new Random(seed), 4, new Purge()));
      assertRefused("dryRun", json, Object.class, tree(new Random(seed), 4, new Purge().dry()));
    }
  }

  private static Object tree(Random random, int depth, Object leaf) {
    if (depth == 0) return leaf;
    var parts = new ArrayList<>(Arrays.asList(random.nextLong(), random.nextDouble(), "t" + random.nextInt(), null, tree(random, depth - 1, leaf)));
    Collections.shuffle(parts, random);
    var map = new HashMap<String, Object>();
    parts.forEach(part -> map.put("k" + map.size(), part));
    return List.of(parts, map, parts.toArray(), new HashSet<>(parts), new Envelope<>(parts)).get(random.nextInt(5));
  }

  record Price(String articleName, long priceCents) {}

  static final class Bean {
    public long priceCents;
  }

  @Test
  void rejectsAMissingNumberAndAnotherSpelling() {
    for (Json json : ALL) {
      for (String text : List.of("{'price':900}", "{'priceCents':null}", "{'priceCents':1.5}", "{'priceCents':1,'ArticleName':'tea'}")) {
        assertThrows(IllegalArgumentException.class, () -> read(json, Price.class, text), text);
      }
      String message = assertThrows(IllegalArgumentException.class, () -> read(json, Bean.class, "{'price_cents':900}")).getMessage();
      assertTrue(message.contains("price_cents is named priceCents"), message);
      assertEquals(new Price(null, 900), read(json, Price.class, "{'priceCents':900}"));
    }
    assertEquals(new Price(null, 900), read(JSON, Price.class, "{'priceCents':900,'later':1}"));
  }

  @JsonInclude(JsonInclude.Include.NON_DEFAULT)
  record Sparse(long cents, boolean isPaid, Set<String> tags) {}

  record Spot(int xPos) {
    public int getXPos() { return xPos; }
  }

  /** Release 0.8.0 has written these texts. */
  @Test
  void readsStoredPayloads() {
    assertEquals(new Sparse(0, true, Set.of("a")), read(JSON, Sparse.class, "{'isPaid':true,'tags':['a']}"));
    assertEquals(new Sparse(0, true, Set.of("a", "b")), read(JSON, Sparse.class, "{'isPaid':true,'tags':['b','a']}"));
    assertEquals(new Spot(3), read(JSON, Spot.class, "{'xPos':3,'xpos':3}"));
    assertEquals(ZonedDateTime.parse("2030-01-02T03:04:05+01:00"), read(JSON, ZonedDateTime.class, "'2030-01-02T03:04:05+01:00'"));
    assertEquals(new Purge(), read(JSON, Purge.class, "{'table':'users'}"));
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
    var error = assertThrows(IllegalArgumentException.class, () -> write(JSON, Renamed.class, new Renamed(1, 2)));
    assertTrue(error.getMessage().contains("one constructor whose parameters are named as the fields"), error.getMessage());
  }

  @Test
  void sendsTheZoneOnlyOfAFieldThatAsksForIt() {
    var time = ZonedDateTime.parse("2030-01-02T03:04:05+01:00[Europe/Berlin]");
    assertRefused("value.plain would lose its zone", JSON, Meeting.class, new Meeting(time, time));
    write(JSON, ZonedDateTime.class, time.withZoneSameInstant(ZoneId.of("Etc/UTC")));
    var offset = time.toOffsetDateTime();
    for (Json json : List.of(new Jackson2(new ObjectMapper().registerModule(new JavaTimeModule()).disable(SerializationFeature.WRITE_DATES_AS_TIMESTAMPS)), ALL.get(2))) {
      assertEquals(offset, read(json, OffsetDateTime.class, write(json, OffsetDateTime.class, offset)));
      assertRefused("would lose its zone", json, ZonedDateTime.class, time);
    }
    String text = write(JSON, Meeting.class, new Meeting(time.withFixedOffsetZone(), time));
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
