package dev.quorate;

import dev.quorate.v1.LoginRequest;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;

/** Starts calls at the servers of one cluster, as the client's user. Its methods block. */
final class Servers {
  /** A call, its first answer, and the position of its server. */
  record Answered<Q, R>(Call<Q, R> call, R answer, int server, boolean hadToken) {}

  /** A little longer than a server waits for a leader. */
  static final long TIMEOUT = 4 * Clock.SECOND;

  private static final Metadata.Key<String> TOKEN = Call.key("token");

  private final List<Endpoint> endpoints;
  private final Identity identity;

  /** Null without a user. */
  private final LoginRequest login;

  /** Null before logging in, and empty while authentication is off. */
  private volatile String token;

  /** The server that answered last. Random at first, to spread the clients. */
  private volatile int preferred;

  Servers(List<Endpoint> endpoints, String identity, LoginRequest login) {
    this.endpoints = endpoints;
    this.identity = new Identity(endpoints, identity);
    this.login = login;
    preferred = ThreadLocalRandom.current().nextInt(endpoints.size());
  }

  int count() {
    return endpoints.size();
  }

  int preferred() {
    return preferred;
  }

  /** Finds the cluster's identity, unless it is known. Call this before a first call. */
  void survey() throws InterruptedException {
    identity.survey();
  }

  /**
   * Starts a call at one server, and waits for its first answer. {@code onStart} may keep the call
   * to close it early. An error that another login may cure is transient.
   */
  <Q, R> Answered<Q, R> start(
      int server,
      MethodDescriptor<Q, R> method,
      Q request,
      long timeout,
      Consumer<Call<Q, R>> onStart)
      throws InterruptedException {
    int at = Math.floorMod(server, count());
    Endpoint endpoint = endpoints.get(at);
    String sent = token;
    if (sent == null) {
      sent = logIn(endpoint);
    }
    var headers = new Metadata();
    if (!sent.isEmpty()) {
      headers.put(TOKEN, sent);
    }
    Call<Q, R> call = identity.call(endpoint, method, headers, request);
    try {
      onStart.accept(call);
      R answer = call.take(timeout);
      preferred = at;
      return new Answered<>(call, answer, at, !sent.isEmpty());
    } catch (QuorateException e) {
      call.close();
      throw afterRefusal(at, !sent.isEmpty(), e);
    } catch (InterruptedException e) {
      call.close();
      throw e;
    }
  }

  /** Logs in again if that may cure the error, and then returns a transient one instead. */
  QuorateException afterRefusal(int server, boolean hadToken, QuorateException error)
      throws InterruptedException {
    boolean mayHelp = error.is("unauthenticated") || (error.is("permission-denied") && !hadToken);
    if (mayHelp && (!logIn(endpoints.get(server)).isEmpty() || hadToken)) {
      return QuorateException.unavailable(error.getMessage());
    }
    return error;
  }

  private String logIn(Endpoint endpoint) throws InterruptedException {
    if (login == null) {
      return "";
    }
    String fresh = "";
    try (var call = identity.call(endpoint, Rpc.LOGIN, new Metadata(), login)) {
      fresh = call.take(TIMEOUT).getToken();
    } catch (QuorateException e) {
      if (e.is("invalid") && e.getMessage().contains("authentication failed")) {
        throw new QuorateException("invalid", "wrong name or password of user " + login.getName());
      }
      if (!e.getMessage().contains("authentication is not enabled")) {
        throw e.during("log in as " + login.getName());
      }
    }
    token = fresh;
    return fresh;
  }
}
