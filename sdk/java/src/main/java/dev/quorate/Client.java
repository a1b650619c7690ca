package dev.quorate;

import dev.quorate.v1.LoginRequest;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * How to reach one cluster. It is thread-safe, and has nothing to close: each node, observer and
 * router has its own connection.
 */
public final class Client {
  final Servers servers;
  final Tokens tokens = new Tokens();

  private Client(Servers servers) {
    this.servers = servers;
  }

  /** Returns a builder with the default options. */
  public static Builder builder() {
    return new Builder();
  }

  /**
   * Observes who leads one group, which need not exist yet. Waits for the first answer.
   *
   * @throws QuorateException if the servers refuse, or none answers within 10 s
   * @throws InterruptedException if the thread is interrupted
   */
  public Observer observe(String group) throws InterruptedException {
    return new Observer(servers, Limits.name("group", group), group::equals);
  }

  /**
   * Like {@link #observe}, for all groups whose names start with a prefix.
   *
   * @throws InterruptedException if the thread is interrupted
   */
  public Observer observePrefix(String prefix) throws InterruptedException {
    return new Observer(servers, Objects.requireNonNull(prefix), _ -> true);
  }

  /**
   * Watches the routes of a set of shards. Waits for the first answer.
   *
   * @throws QuorateException if the servers refuse, or none answers within 10 s
   * @throws InterruptedException if the thread is interrupted
   */
  public Router router(String set) throws InterruptedException {
    return new Router(servers, Limits.name("set", set));
  }

  /** The options of a client. A bad one throws {@link IllegalArgumentException}. */
  public static final class Builder {
    private List<String> endpoints;
    private Tls tls = new Tls(null, null, null);
    private LoginRequest login;
    private String identity;

    private Builder() {}

    /**
     * The servers, as {@code HOST:PORT}, {@code http://HOST:PORT} or {@code https://HOST:PORT}. A
     * string may list several, with commas. By default {@code $QUORATE_ENDPOINTS}, or else {@code
     * 127.0.0.1:2379}.
     */
    public Builder endpoints(String... endpoints) {
      this.endpoints = List.of(endpoints);
      return this;
    }

    /** The PEM file of the CA that verifies the servers. By default, the JVM's trust store. */
    public Builder caCertificate(Path file) {
      tls = new Tls(Objects.requireNonNull(file), tls.certificate(), tls.key());
      return this;
    }

    /** The PEM files of a client certificate and of its PKCS #8 key. */
    public Builder clientCertificate(Path certificate, Path key) {
      tls =
          new Tls(
              tls.authority(), Objects.requireNonNull(certificate), Objects.requireNonNull(key));
      return this;
    }

    /** A user with a password. */
    public Builder login(String user, String password) {
      login =
          LoginRequest.newBuilder()
              .setName(Limits.name("user", user))
              .setPassword(password)
              .build();
      return this;
    }

    /** Refuses any cluster but the one with this identity, which {@code quorate status} shows. */
    public Builder clusterIdentity(String identity) {
      this.identity = Identity.parse(identity);
      return this;
    }

    /** Checks the options, without connecting. */
    public Client build() {
      String listed = endpoints == null ? defaultEndpoints() : String.join(",", endpoints);
      var parsed =
          Stream.of(listed.split(",", -1))
              .map(text -> Endpoint.parse(text, tls))
              .distinct()
              .toList();
      if (tls.isGiven()) {
        try {
          parsed.getFirst().connect().shutdownNow();
        } catch (QuorateException e) {
          throw new IllegalArgumentException(e.getMessage());
        }
      }
      return new Client(new Servers(parsed, identity, login));
    }

    private static String defaultEndpoints() {
      String listed = System.getenv("QUORATE_ENDPOINTS");
      return listed == null || listed.isBlank() ? "127.0.0.1:2379" : listed;
    }
  }
}
