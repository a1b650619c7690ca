package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.quorate.v1.ContractRequest;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AccessTest {
  @TempDir Path folder;

  @Test
  void connectsWithTlsAndClientCertificate() throws Exception {
    connectWithKeys("ec -pkeyopt ec_paramgen_curve:P-256");
  }

  @Test
  void connectsWithEd25519() throws Exception {
    connectWithKeys("ed25519");
  }

  private void connectWithKeys(String type) throws Exception {
    String request = "req -x509 -newkey " + type + " -noenc -days 1";
    openssl(request + " -subj /CN=ca -keyout ca.key -out ca.pem");
    for (String name : List.of("server", "client")) {
      openssl(
          request
              + " -subj /CN=%s -keyout %<s.key -out %<s.pem -CA ca.pem -CAkey ca.key"
                  .formatted(name)
              + " -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1");
    }
    try (var cluster =
        Cluster.start(
            folder,
            1,
            "--client-tls-cert=" + folder.resolve("server.pem"),
            "--client-tls-key=" + folder.resolve("server.key"),
            "--client-tls-ca=" + folder.resolve("ca.pem"))) {
      var client = cluster.client().caCertificate(folder.resolve("ca.pem"));
      final Client anonymous = client.build();
      client.clientCertificate(folder.resolve("client.pem"), folder.resolve("server.key"));
      var mismatch = assertThrows(IllegalArgumentException.class, client::build);
      assertTrue(mismatch.getMessage().contains("is not the key of"));
      client.clientCertificate(folder.resolve("client.pem"), folder.resolve("client.key"));
      leadOnce(client.build(), "g");
      leadOnce(client.endpoints("https://" + cluster.endpoints.getFirst()).build(), "g");
      assertThrows(
          QuorateException.class,
          () ->
              anonymous.servers.start(
                  0, Rpc.CONTRACT, ContractRequest.getDefaultInstance(), Servers.TIMEOUT, _ -> {}));
    }
  }

  @Test
  void logsInAndIsRefusedWithoutPasswordOrRole() throws Exception {
    try (var cluster = Cluster.start(folder, 1, "--bcrypt-cost=4")) {
      cluster.cli("group create mine/1 other/1");
      for (String user : List.of("root", "service")) {
        cluster.cli("access add-user " + user, "secret");
      }
      cluster.cli("access grant root admin");
      cluster.cli("access grant service node mine/");
      var login = cluster.client().login("service", "secret");
      Client client = login.build();
      try (var early = Node.builder().client(client).start()) {
        early.campaign("mine/1", _ -> {}).await();
        cluster.cli("--user root --password secret access enable");
        // Its stream began without a token.
        early.campaign("mine/1", _ -> {}).await();
      }
      leadOnce(client, "mine/1");
      assertEquals("permission-denied", refusal(client, "other/1"));
      assertEquals("permission-denied", refusal(client, "mine/missing"));
      var denied = assertThrows(QuorateException.class, () -> client.observe("other/1"));
      assertEquals("permission-denied", denied.code());
      assertEquals(
          "invalid", refusal(cluster.client().login("service", "wrong").build(), "mine/1"));
      assertEquals("permission-denied", refusal(cluster.client().build(), "mine/1"));

      // A change of the password ends the user's tokens.
      cluster.cli("--user root --password secret access set-password service", "secret");
      leadOnce(client, "mine/1");

      try (var relay = new Relay(cluster.endpoints.getFirst());
          var node = Node.builder().client(login.endpoints(relay.endpoint()).build()).start()) {
        var runs = new Events<Leadership>();
        final Campaign campaign = node.campaign("mine/1", Events.hold(runs));
        runs.next();
        cluster.cli("--user root --password secret access set-password service", "renewed");
        relay.pointAt(cluster.endpoints.getFirst());
        assertEquals("invalid", assertThrows(QuorateException.class, campaign::await).code());
      }
    }
  }

  @Test
  void staysWithOneCluster() throws Exception {
    Cluster ours = Cluster.shared();
    try (var other = Cluster.start(folder, 1)) {
      other.cli("group create started");
      String foreign = other.endpoints.getFirst();
      assertEquals(
          "other-cluster",
          refusal(ours.client().clusterIdentity("1".repeat(32)).build(), "identity"));

      String most = foreign + "," + String.join(",", ours.endpoints);
      leadOnce(Client.builder().endpoints(most).build(), "identity");
      assertFalse(other.cli("group list").contains("identity"));

      try (var relay = new Relay(ours.endpoints.getFirst());
          var node = Node.builder().client(relay.client()).start()) {
        var runs = new Events<Leadership>();
        Campaign campaign = node.campaign("identity", Events.hold(runs));
        runs.next();
        relay.pointAt(foreign);
        assertEquals("other-cluster", assertThrows(QuorateException.class, campaign::await).code());
      }
    }
  }

  @Test
  void passesOverTheEndpointOfAnotherProgram() throws Exception {
    var loopback = new InetSocketAddress("127.0.0.1", 0);
    var stranger = NettyServerBuilder.forAddress(loopback).build().start();
    try (var relay = new Relay(Cluster.shared().endpoints.getFirst())) {
      var client = Client.builder().endpoints("127.0.0.1:" + stranger.getPort(), relay.endpoint());
      try (var node = Node.builder().client(client.build()).start()) {
        node.campaign("stranger", _ -> {}).await();
        relay.breakConnections();
        node.campaign("stranger", _ -> {}).await();
      }
    } finally {
      stranger.shutdownNow();
    }
  }

  private static void leadOnce(Client client, String group) throws InterruptedException {
    try (var node = Node.builder().client(client).start()) {
      node.campaign(group, _ -> {}).await();
    }
  }

  private static String refusal(Client client, String group) {
    try (var node = Node.builder().client(client).start()) {
      return Events.refusal(node, group);
    }
  }

  private void openssl(String arguments) throws Exception {
    var program = new ProcessBuilder(("openssl " + arguments).split(" "));
    Cluster.run(program.directory(folder.toFile()), "");
  }
}
