package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.gson.JsonParser;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;

/** Real servers on free loopback ports. */
final class Cluster implements AutoCloseable {
  private static final String QUORATE =
      System.getenv().getOrDefault("QUORATE", "../../target/debug/quorate");

  private static Cluster shared;

  final List<String> endpoints = new ArrayList<>();
  private final List<Process> servers = new CopyOnWriteArrayList<>();

  private Cluster() {
    // Also after a test that has timed out.
    Runtime.getRuntime().addShutdownHook(new Thread(this::close));
  }

  /** One {@code quorate dev} for all tests that harm no server. They use different names. */
  static synchronized Cluster shared() {
    if (shared == null) {
      var cluster = new Cluster();
      try {
        String line =
            cluster.spawn(List.of("dev", "--port=0", "-o", "json")).inputReader().readLine();
        var listed = JsonParser.parseString(line).getAsJsonObject().getAsJsonArray("endpoints");
        listed.forEach(endpoint -> cluster.endpoints.add(endpoint.getAsString()));
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
      shared = cluster;
    }
    return shared;
  }

  /** Starts a process for each server, without waiting for them. */
  static Cluster start(Path folder, int count, String... options) throws IOException {
    var cluster = new Cluster();
    var peers = new ArrayList<String>();
    var members = new ArrayList<String>();
    for (int i = 0; i < count; i++) {
      peers.add(freeAddress());
      cluster.endpoints.add(freeAddress());
      members.add("s" + i + "=" + peers.get(i) + "/" + cluster.endpoints.get(i));
    }
    for (int i = 0; i < count; i++) {
      var arguments = new ArrayList<>(List.of("server", "--name=s" + i, "--log-filter=off"));
      arguments.add("--data-dir=" + folder.resolve("s" + i));
      arguments.add("--initial-cluster=" + String.join(",", members));
      arguments.add("--peer-listen=" + peers.get(i));
      arguments.add("--client-listen=" + cluster.endpoints.get(i));
      arguments.addAll(List.of(options));
      cluster.spawn(arguments);
    }
    return cluster;
  }

  /** Below the kernel's range for outgoing connections, which could take the port meanwhile. */
  private static String freeAddress() {
    while (true) {
      int port = ThreadLocalRandom.current().nextInt(12_000, 20_000);
      try (var _ = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
        return "127.0.0.1:" + port;
      } catch (IOException _) {
        // Taken.
      }
    }
  }

  /** Another JVM with the class path of the tests. */
  static ProcessBuilder java(String... arguments) {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    var command = new ArrayList<>(List.of(java, "-XX:TieredStopAtLevel=1", "-cp"));
    command.add(System.getProperty("java.class.path"));
    command.addAll(List.of(arguments));
    return new ProcessBuilder(command);
  }

  /** Runs a program, and returns its output. */
  static String run(ProcessBuilder program, String input) throws Exception {
    Process process = program.redirectErrorStream(true).start();
    try (var in = process.outputWriter()) {
      in.write(input);
    }
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertEquals(0, process.waitFor(), program.command() + ": " + output);
    return output;
  }

  /** Runs a command of {@code quorate}, whose words are separated by spaces. */
  String cli(String command) throws Exception {
    return cli(command, "");
  }

  String cli(String command, String input) throws Exception {
    var arguments = new ArrayList<>(List.of("--timeout=60s"));
    arguments.add("--endpoints=" + String.join(",", endpoints));
    arguments.addAll(List.of(command.split(" ")));
    return run(quorate(arguments), input);
  }

  Client.Builder client() {
    return Client.builder().endpoints(String.join(",", endpoints));
  }

  Node.Builder node(String name) {
    return Node.builder().client(client().build()).name(name).ttl(Duration.ofSeconds(20));
  }

  /** Returns once the node contends for the group. */
  void awaitContender(String group, String node) throws Exception {
    Events.until(() -> cli("group show " + group).contains(node));
  }

  void signal(int server, String signal) throws Exception {
    run(new ProcessBuilder("sh", "-c", "kill -" + signal + " " + servers.get(server).pid()), "");
  }

  @Override
  public void close() {
    // `quorate dev` needs SIGTERM to remove its data, and a frozen server needs SIGKILL.
    servers.forEach(this == shared ? Process::destroy : Process::destroyForcibly);
    servers.forEach(server -> server.onExit().join());
  }

  private Process spawn(List<String> arguments) throws IOException {
    Process process = quorate(arguments).redirectError(ProcessBuilder.Redirect.DISCARD).start();
    servers.add(process);
    return process;
  }

  private static ProcessBuilder quorate(List<String> arguments) {
    var builder = new ProcessBuilder(QUORATE);
    builder.command().addAll(arguments);
    builder.environment().keySet().removeIf(name -> name.startsWith("QUORATE_"));
    return builder;
  }
}
