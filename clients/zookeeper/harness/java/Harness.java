import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Collection;

/** A Java program's side of harness/program.py. */
final class Harness {
    private static final BufferedReader INPUT =
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));

    /** Answers one request with a list of words. */
    interface Handler {
        Collection<String> answer(String verb, String argument) throws Exception;
    }

    private Harness() {}

    static void report(String text) {
        System.out.println("@ok " + text);
    }

    /** Asks for a fault, or for its end, and waits until that has happened. */
    static void request(String line) throws IOException {
        System.out.println("@" + line);
        INPUT.readLine();
    }

    /** Answers requests until the input ends. */
    static void serve(Handler handler) throws IOException {
        for (String line; (line = INPUT.readLine()) != null; ) {
            String[] words = (line + " ").split(" ", 2);
            try {
                report(String.join(" ", handler.answer(words[0], words[1].strip())));
            } catch (Exception error) {
                error.printStackTrace();
                System.out.println("@error " + error.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }

    /** Without this, the libraries' threads keep a program alive after its main thread failed. */
    static void exitOnFailure() {
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
    }
}
