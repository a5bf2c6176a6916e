package gearmesh;

import static org.junit.jupiter.api.Assertions.*;

import java.io.IOException;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** programs.Schedules applies sets to a real node. */
class ScheduleSetTest {
  private static final Submission<Void> JOB = JobType.of("f", String.class, Void.class).job("a");

  @Test
  void explainsACallThatTheEndpointLacks() throws IOException {
    try (var node = new ScriptedNode()) {
      ScheduleSet set = node.client(Gearmesh.builder(), null).schedules("set").every("a", Duration.ofHours(1), JOB);
      assertTrue(assertThrows(GearmeshException.class, set::apply).getMessage().contains("does not have this call: upgrade all nodes"));
    }
  }

  @Test
  void theFakeAcceptsASet() {
    try (var fake = new FakeGearmesh()) {
      assertThrows(IllegalStateException.class, () -> fake.client().schedules("set").and(schedule -> {}).apply());
      assertEquals(0, fake.client().schedules("set").every("a", Duration.ofHours(1), JOB).apply().getCreatedCount());
    }
  }
}
