package dev.quorate;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/** Passes TCP connections on to one server, and can swallow their bytes without closing them. */
final class Relay implements AutoCloseable {
  private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
  private final Queue<Socket> sockets = new ConcurrentLinkedQueue<>();
  private volatile int port;
  private volatile boolean isCut;

  Relay(String endpoint) throws IOException {
    pointAt(endpoint);
    Thread.ofPlatform().daemon().start(this::accept);
  }

  String endpoint() {
    return "127.0.0.1:" + listener.getLocalPort();
  }

  Client client() {
    return Client.builder().endpoints(endpoint()).build();
  }

  boolean isInUse() {
    return sockets.stream().anyMatch(socket -> !socket.isClosed());
  }

  void cut() {
    isCut = true;
  }

  /** Breaks all connections, and passes new ones on to this server. */
  void pointAt(String endpoint) throws IOException {
    port = Integer.parseInt(endpoint.substring(endpoint.lastIndexOf(':') + 1));
    isCut = false;
    breakConnections();
  }

  @Override
  public void close() throws IOException {
    listener.close();
    breakConnections();
  }

  void breakConnections() throws IOException {
    while (!sockets.isEmpty()) {
      sockets.remove().close();
    }
  }

  private void accept() {
    while (!listener.isClosed()) {
      try {
        Socket client = listener.accept();
        sockets.add(client);
        Thread.ofPlatform().daemon().start(() -> serve(client));
      } catch (IOException _) {
        // The client tries again.
      }
    }
  }

  private void serve(Socket client) {
    try (client;
        var server = new Socket(InetAddress.getLoopbackAddress(), port)) {
      Thread.ofPlatform().daemon().start(() -> copy(server, client));
      copy(client, server);
    } catch (IOException _) {
      // The server is down.
    }
  }

  private void copy(Socket from, Socket to) {
    byte[] buffer = new byte[16_384];
    try (from;
        to) {
      to.setTcpNoDelay(true);
      for (int size; (size = from.getInputStream().read(buffer)) > 0; ) {
        if (!isCut) {
          to.getOutputStream().write(buffer, 0, size);
        }
      }
    } catch (IOException _) {
      // Either side has closed.
    }
  }
}
