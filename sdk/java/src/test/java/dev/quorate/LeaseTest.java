package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LeaseTest {
  @Test
  void replaysTheVectors() throws IOException {
    assertTrue(new Replay().call() > 1_000);
  }

  @ParameterizedTest(name = "{0}")
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          no drift | (MILLION - driftPpm) | MILLION
          the newest keep-alive counts | long until = sentAt + | \
            long until = (sent.isEmpty() ? sentAt : sent.lastEntry().getValue()) +
          extends before the directive | extensions.firstKey() <= processed | true
          a Standing revives a release | tenure.setPart(listed.getPart()); | \
            tenure.isStopped = false; tenure.setPart(listed.getPart());
          an old Standing counts | standing.getDirectiveSeq() < processed | false
          """)
  void theVectorsCatch(String mistake, String right, String wrong, @TempDir Path folder)
      throws Exception {
    String source = Files.readString(Path.of("src/main/java/dev/quorate/Lease.java"));
    assertTrue(source.contains(right), "Lease.java no longer has: " + right);
    Path file = Files.writeString(folder.resolve("Lease.java"), source.replace(right, wrong));
    String[] arguments = {
      "-proc:none",
      "-cp",
      System.getProperty("java.class.path"),
      "-d",
      folder.toString(),
      file.toString()
    };
    assertEquals(0, ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments));

    try (var loader = new Overlay(folder)) {
      var replay =
          (Callable<?>) loader.loadClass(Replay.class.getName()).getConstructor().newInstance();
      assertThrows(AssertionError.class, replay::call, mistake);
    }
  }

  /** Loads this package anew, with the classes of a folder first. */
  private static final class Overlay extends URLClassLoader {
    Overlay(Path folder) throws IOException {
      super(
          new URL[] {folder.toUri().toURL(), origin(Lease.class), origin(Replay.class)},
          LeaseTest.class.getClassLoader());
    }

    private static URL origin(Class<?> type) {
      return type.getProtectionDomain().getCodeSource().getLocation();
    }

    @Override
    protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
      if (!name.matches("dev\\.quorate\\.[^.]+")) {
        return super.loadClass(name, resolve);
      }
      Class<?> loaded = findLoadedClass(name);
      return loaded == null ? findClass(name) : loaded;
    }
  }
}
