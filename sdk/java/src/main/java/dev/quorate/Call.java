package dev.quorate;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/**
 * One gRPC call on a connection of its own. So no keep-alive waits behind another request, and
 * closing the call drops a connection that may be dead. Answers queue up for one reader.
 */
final class Call<Q, R> implements AutoCloseable {
  /** Judges the headers of the answer, or the trailers of a refusal. Returns an error, or null. */
  interface Check {
    QuorateException apply(Metadata headers, boolean isRefusal);
  }

  private record Item<R>(R message, QuorateException end) {}

  static final Metadata.Key<String> ERROR = key("quorate-error");
  private static final Metadata.Key<String> RETRY_AFTER = key("quorate-retry-after-ms");

  /** How many messages are requested at a time. At most twice as many queue up. */
  private static final int WINDOW = 256;

  private final Endpoint endpoint;
  private final ManagedChannel channel;
  private final ClientCall<Q, R> call;
  private final BlockingQueue<Item<R>> items = new LinkedBlockingQueue<>();
  private volatile Runnable wakeReader = () -> {};
  private int taken;

  Call(Endpoint endpoint, MethodDescriptor<Q, R> method, Metadata headers, Q first, Check check) {
    this.endpoint = endpoint;
    channel = endpoint.connect();
    call = channel.newCall(method, CallOptions.DEFAULT);
    call.start(new Listener(check), headers);
    call.request(2 * WINDOW);
    call.sendMessage(first);
    if (method.getType().clientSendsOneMessage()) {
      call.halfClose();
    }
  }

  static Metadata.Key<String> key(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  /** Has {@code wake} called after each arrival, on a thread that must not block. */
  void onArrival(Runnable wake) {
    wakeReader = wake;
  }

  void send(Q message) {
    call.sendMessage(message);
  }

  /** The next message, or null if none has arrived. Throws once the call has ended. */
  R poll() {
    Item<R> item = items.poll();
    return item == null ? null : unwrap(item);
  }

  /** The next message. Throws once the call has ended, or after {@code timeout} nanoseconds. */
  R take(long timeout) throws InterruptedException {
    Item<R> item = items.poll(timeout, TimeUnit.NANOSECONDS);
    if (item == null) {
      throw QuorateException.unavailable(endpoint + " does not answer");
    }
    return unwrap(item);
  }

  /** Any thread may call this. */
  @Override
  public void close() {
    channel.shutdownNow();
  }

  private R unwrap(Item<R> item) {
    if (item.end != null) {
      throw item.end;
    }
    if (++taken % WINDOW == 0) {
      call.request(WINDOW);
    }
    return item.message;
  }

  private QuorateException errorOf(Status status, Metadata trailers) {
    String message = Objects.requireNonNullElse(status.getDescription(), "the stream has ended");
    String code = trailers.get(ERROR);
    if (code != null) {
      String wait = Objects.requireNonNullElse(trailers.get(RETRY_AFTER), "");
      long waitMs = wait.matches("\\d{1,9}") ? Long.parseLong(wait) : 0;
      // An unknown code counts as its status.
      var error = new QuorateException(code, message, waitMs, null);
      boolean isUnknown = status.getCode() == Status.Code.UNAVAILABLE && !error.isTransient();
      return isUnknown ? new QuorateException("unavailable", message, waitMs, null) : error;
    }
    if (status.getCode() == Status.Code.INVALID_ARGUMENT) {
      return new QuorateException("invalid", message);
    }
    // It may come from a proxy, or from another program at that address.
    String cause = status.getCause() == null ? "" : ": " + status.getCause();
    return QuorateException.unavailable(endpoint + ": " + message + cause);
  }

  private final class Listener extends ClientCall.Listener<R> {
    private final Check check;
    private boolean hasEnded;

    Listener(Check check) {
      this.check = check;
    }

    @Override
    public void onHeaders(Metadata headers) {
      QuorateException error = check.apply(headers, false);
      if (error != null) {
        deliver(new Item<>(null, error));
      }
    }

    @Override
    public void onMessage(R message) {
      deliver(new Item<>(message, null));
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      QuorateException error = check.apply(trailers, true);
      deliver(new Item<>(null, error == null ? errorOf(status, trailers) : error));
    }

    private void deliver(Item<R> item) {
      if (!hasEnded) {
        hasEnded = item.end != null;
        items.add(item);
        wakeReader.run();
      }
    }
  }
}
