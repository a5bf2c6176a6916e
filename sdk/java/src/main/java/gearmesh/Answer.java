package gearmesh;

import io.grpc.stub.StreamObserver;
import java.util.concurrent.CompletableFuture;

/** The answer to a unary call of an asynchronous stub. */
final class Answer<T> extends CompletableFuture<T> implements StreamObserver<T> {
  @Override
  public void onNext(T response) {
    complete(response);
  }

  @Override
  public void onError(Throwable error) {
    completeExceptionally(error);
  }

  @Override
  public void onCompleted() {
    if (!isDone()) onError(new IllegalStateException("the call has ended without a response"));
  }
}
