package gearmesh;

import static org.springframework.transaction.support.TransactionSynchronizationManager.*;

import java.lang.StackWalker.StackFrame;
import java.sql.Connection;
import java.util.List;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.annotation.AnnotationTransactionAttributeSource;
import org.springframework.transaction.support.TransactionSynchronizationUtils;
import org.springframework.util.ReflectionUtils;

/** The transaction that Spring has bound to the present thread. */
final class SpringTransaction {
  private SpringTransaction() {}

  /**
   * Returns true if Spring provides the connection, but will not commit it. In the callbacks after a commit, the state of Spring is still
   * that of an open transaction, which further methods can even join. Only the stack shows the difference.
   */
  static boolean isNotOpen(Connection connection) {
    try {
      if (getResourceMap().values().stream().noneMatch(one -> one instanceof ConnectionHolder holder && holder.getConnectionHandle() != null
          && DataSourceUtils.getTargetConnection(holder.getConnection()).equals(DataSourceUtils.getTargetConnection(connection)))) return false;
    } catch (NoClassDefFoundError withoutSpring) {
      return false;
    }
    if (isSynchronizationActive() && !isActualTransactionActive()) return true;
    List<StackFrame> stack = StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE).walk(frames -> frames.toList());
    for (int at = 0; at < stack.size(); at++) {
      if (stack.get(at).getDeclaringClass() == TransactionSynchronizationUtils.class && stack.get(at).getMethodName().startsWith("invokeAfter")) {
        return stack.subList(0, at).stream().noneMatch(SpringTransaction::hasBegunTransaction);
      }
    }
    return false;
  }

  /** Spring names a transaction after its method. The name is missing if the annotation has had no effect, as in a call on {@code this}. */
  private static boolean hasBegunTransaction(StackFrame frame) {
    if (!String.valueOf(getCurrentTransactionName()).endsWith("." + frame.getMethodName())) return false;
    var method = ReflectionUtils.findMethod(frame.getDeclaringClass(), frame.getMethodName(), frame.getMethodType().parameterArray());
    var rules = method == null ? null : new AnnotationTransactionAttributeSource(false).getTransactionAttribute(method, frame.getDeclaringClass());
    return rules != null && rules.getPropagationBehavior() == TransactionDefinition.PROPAGATION_REQUIRES_NEW;
  }
}
