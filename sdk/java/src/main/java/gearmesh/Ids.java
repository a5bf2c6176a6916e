package gearmesh;

import com.google.protobuf.Timestamp;
import java.security.SecureRandom;

/** Creates ULIDs with the time of the cluster, which rejects ids that are too old or too new. */
final class Ids {
  private static final String DIGITS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

  private final SecureRandom random = new SecureRandom();
  /** Time of the cluster minus the local time, milliseconds. */
  private volatile long skew;

  void observe(Timestamp serverTime) {
    skew = serverTime.getSeconds() * 1_000 + serverTime.getNanos() / 1_000_000 - System.currentTimeMillis();
  }

  String next() {
    long time = System.currentTimeMillis() + skew;
    var id = new StringBuilder();
    for (int shift = 45; shift >= 0; shift -= 5) id.append(DIGITS.charAt((int) ((time >> shift) & 31)));
    byte[] bytes = new byte[16];
    random.nextBytes(bytes);
    for (byte one : bytes) id.append(DIGITS.charAt(one & 31));
    return id.toString();
  }
}
