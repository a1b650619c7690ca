package dev.quorate;

import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.util.regex.Pattern;

/** One server's address, and how to connect to it. {@code tls} is null for plaintext. */
record Endpoint(String host, int port, Tls tls) {
  private static final Pattern FORM =
      Pattern.compile("(?:(https?)://)?([\\w.-]+|\\[[\\p{XDigit}:.]+]):(\\d{1,5})/?");

  static Endpoint parse(String text, Tls tls) {
    var parts = FORM.matcher(text.strip());
    int port = parts.matches() ? Integer.parseInt(parts.group(3)) : 0;
    if (port < 1 || port > 65_535) {
      throw new IllegalArgumentException(
          "the endpoint \"%s\" is not valid: write HOST:PORT, http://HOST:PORT or https://HOST:PORT"
              .formatted(text));
    }
    String scheme = parts.group(1);
    if ("http".equals(scheme) && tls.isGiven()) {
      throw new IllegalArgumentException(
          "the endpoint %s is plaintext, but certificates are given: write https://"
              .formatted(text));
    }
    return new Endpoint(parts.group(2), port, "https".equals(scheme) || tls.isGiven() ? tls : null);
  }

  /** A new channel. It connects with its first call. */
  ManagedChannel connect() {
    try {
      var channel = NettyChannelBuilder.forAddress(host, port);
      return (tls == null ? channel.usePlaintext() : channel.sslContext(tls.read()))
          .directExecutor()
          .disableRetry()
          .disableServiceConfigLookUp()
          // A `Standing` grows with the number of tenures.
          .maxInboundMessageSize(Integer.MAX_VALUE)
          .build();
    } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
      throw QuorateException.unavailable(
          "cannot connect to %s: %s; certificates and keys must be PEM files"
              .formatted(this, e));
    }
  }

  @Override
  public String toString() {
    return host + ":" + port;
  }
}
