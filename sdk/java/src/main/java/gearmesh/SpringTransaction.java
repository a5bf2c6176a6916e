package gearmesh;

import java.sql.Connection;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The transaction that Spring has bound to the present thread. */
final class SpringTransaction {
  private SpringTransaction() {}

  /** Returns true in a listener that runs after the end of the transaction. It still gets the connection, which nobody commits again. */
  static boolean hasEnded(Connection connection) {
    try {
      if (!TransactionSynchronizationManager.isActualTransactionActive() || TransactionSynchronizationManager.isSynchronizationActive()) return false;
      return TransactionSynchronizationManager.getResourceMap().values().stream()
          .anyMatch(one -> one instanceof ConnectionHolder holder && holder.getConnectionHandle() != null && holder.getConnection().equals(connection));
    } catch (NoClassDefFoundError withoutSpring) {
      return false;
    }
  }
}
