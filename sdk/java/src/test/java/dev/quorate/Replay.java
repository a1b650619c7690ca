package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import com.google.protobuf.util.JsonFormat;
import dev.quorate.v1.NodeDown;
import dev.quorate.v1.TenureId;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.stream.Stream;

/** Replays sdk/vectors/lease.jsonl. Public, since the test of mistakes loads it anew. */
public final class Replay implements Callable<Integer> {
  private Lease lease;
  private JsonObject state;

  /** A replay that has not begun. */
  public Replay() {}

  /** Returns the number of lines. Throws {@link AssertionError} at the first that differs. */
  @Override
  public Integer call() throws IOException {
    List<String> lines = Files.readAllLines(Path.of("../vectors/lease.jsonl"));
    for (int i = 0; i < lines.size(); i++) {
      JsonObject line = JsonParser.parseString(lines.get(i)).getAsJsonObject();
      String where = "line " + (i + 1);
      apply(line, where);
      state = line.has("state") ? line.getAsJsonObject("state") : state;
      checkState(where);
    }
    return lines.size();
  }

  private void apply(JsonObject line, String where) throws IOException {
    long now = number(line, "now");
    switch (text(line, "op")) {
      case "new" -> {
        lease = new Lease(number(line, "drift_ppm"));
        state = new JsonObject();
      }
      case "widen_drift" -> lease.widenDrift(number(line, "drift_ppm"));
      case "keep_alive_sent" -> assertEquals(number(line, "seq"), lease.keepAliveSent(now), where);
      case "receive" -> {
        var message = NodeDown.newBuilder();
        JsonFormat.parser().merge(line.get("message").toString(), message);
        assertEquals(text(line, "accepted").equals("true"), lease.receive(message.build()), where);
      }
      case "release" -> {
        var tenure = TenureId.newBuilder();
        JsonFormat.parser().merge(line.get("tenure").toString(), tenure);
        lease.release(tenure.build());
      }
      case "close" -> lease.close();
      case "check" -> {
        var believed = lease.tenures().stream().filter(tenure -> now < lease.leadsUntil(tenure));
        assertEquals(
            list(line, "believed").map(JsonElement::getAsString).toList(),
            believed.map(Replay::key).sorted().toList(),
            where);
      }
      case "poll" -> {
        var events =
            lease.poll(now).stream().sorted(Comparator.comparing(each -> key(each.tenure())));
        assertEquals(
            list(line, "events").map(Replay::expected).toList(),
            events.map(Replay::actual).toList(),
            where);
      }
      default -> throw new IllegalStateException(where + ": unknown op");
    }
  }

  private void checkState(String where) {
    long validUntil = state.has("valid_until") ? number(state, "valid_until") : Lease.NEVER;
    assertEquals(validUntil, lease.validUntil(), where);
    assertEquals(number(state, "processed"), lease.processed(), where);
    var leads = new JsonObject();
    lease.tenures().stream()
        .filter(tenure -> tenure.leads)
        .forEach(tenure -> leads.addProperty(key(tenure), tenure.token));
    assertEquals(state.has("leads") ? state.get("leads") : new JsonObject(), leads, where);
  }

  private static List<Object> expected(JsonElement element) {
    JsonObject event = element.getAsJsonObject();
    return List.of(
        text(event, "kind"),
        text(event, "tenure"),
        number(event, "token"),
        text(event, "successor"));
  }

  private static List<Object> actual(Lease.Event event) {
    String kind = event.kind().name().toLowerCase(Locale.ROOT);
    return List.of(
        kind,
        key(event.tenure()),
        List.of("poll", "elected", "activated").contains(kind) ? event.token() : 0,
        kind.equals("draining") ? event.successor() : "");
  }

  private static String key(Tenure tenure) {
    return tenure == null
        ? ""
        : tenure.id.getGroup() + "#" + tenure.id.getIncarnation() + "#" + tenure.id.getNumber();
  }

  private static long number(JsonObject object, String name) {
    return text(object, name).isEmpty() ? 0 : object.get(name).getAsLong();
  }

  private static String text(JsonObject object, String name) {
    return object.has(name) && !object.get(name).isJsonNull() ? object.get(name).getAsString() : "";
  }

  private static Stream<JsonElement> list(JsonObject object, String name) {
    return object.has(name) ? object.getAsJsonArray(name).asList().stream() : Stream.empty();
  }
}
