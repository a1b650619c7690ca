package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class OptionsTest {
  @Test
  void badOptionsFailAtOnceAndSayWhy() {
    refuses("100 ms to one day", () -> Node.builder().ttl(Duration.ofMillis(99)));
    refuses("1 to 512", () -> Node.builder().name(""));
    refuses("control character", () -> Node.builder().name("a\n"));
    refuses("65536", () -> CampaignOptions.DEFAULT.withEndpoints("x".repeat(70_000)));
    refuses("32 hex digits", () -> Client.builder().clusterIdentity("abc"));
    for (String endpoint : List.of("", "localhost", "localhost:0", "ftp://localhost:1")) {
      refuses("HOST:PORT", () -> Client.builder().endpoints(endpoint).build());
    }
    var secure = Client.builder().caCertificate(Path.of("missing.pem"));
    refuses("missing.pem", () -> secure.endpoints("localhost:1").build());
    refuses("write https://", () -> secure.endpoints("http://localhost:1").build());
    refuses("PEM", () -> secure.caCertificate(Path.of("pom.xml")).endpoints("[::1]:1").build());
  }

  @Test
  void deniedNativeAccessIsAnError() throws Exception {
    Process java =
        Cluster.java(
                "--illegal-native-access=deny",
                "dev.quorate.trial.TrialNode",
                "work",
                "a",
                "g",
                "1",
                "5000")
            .redirectErrorStream(true)
            .start();
    try {
      assertEquals(1, java.waitFor());
      String output = new String(java.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      assertTrue(output.contains("start java with --enable-native-access=ALL-UNNAMED"), output);
    } finally {
      java.destroyForcibly();
    }
  }

  private static void refuses(String hint, Runnable option) {
    String message = assertThrows(IllegalArgumentException.class, option::run).getMessage();
    assertTrue(message.contains(hint), message);
  }
}
