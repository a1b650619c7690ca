package dev.quorate;

import dev.quorate.v1.ContractRequest;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Pattern;

/** Keeps a client with one cluster: the one that it was given, or else the first that it finds. */
final class Identity {
  private static final Metadata.Key<String> HEADER = Call.key("quorate-cluster-identity");
  private static final Pattern FORM = Pattern.compile("\\p{XDigit}{32}");

  /** How long an endpoint counts as another cluster's. Longer than a round of retries. */
  private static final long FOREIGN_FOR = 10 * Clock.SECOND;

  /** How long a survey waits for more answers after the first. */
  private static final long STRAGGLERS_WAIT = 250 * Clock.MILLISECOND;

  private final List<Endpoint> endpoints;
  private final AtomicReference<String> expected;
  private final Map<Endpoint, Long> foreignAt = new ConcurrentHashMap<>();

  /** {@code given} may be null. */
  Identity(List<Endpoint> endpoints, String given) {
    this.endpoints = endpoints;
    expected = new AtomicReference<>(given);
  }

  static String parse(String text) {
    if (!FORM.matcher(text).matches()) {
      throw new IllegalArgumentException(
          "the cluster identity \"%s\" is not 32 hex digits: copy it from `quorate status`"
              .formatted(text));
    }
    return text.toLowerCase(Locale.ROOT);
  }

  /** Starts a call that only the expected cluster can answer. */
  <Q, R> Call<Q, R> call(
      Endpoint endpoint, MethodDescriptor<Q, R> method, Metadata headers, Q first) {
    String sent = expected.get();
    headers.put(HEADER, sent == null ? "unknown" : sent);
    return new Call<>(
        endpoint,
        method,
        headers,
        first,
        (answer, isRefusal) -> check(endpoint, answer, sent != null && !isRefusal));
  }

  /**
   * Unless the identity is known, asks all endpoints and takes the most frequent. The first answer
   * alone may come from an address that has passed to another cluster.
   */
  void survey() throws InterruptedException {
    if (expected.get() != null || endpoints.size() == 1) {
      return;
    }
    var answers = new LinkedBlockingQueue<Vote>();
    endpoints.forEach(endpoint -> Threads.PLATFORM.execute(() -> answers.add(ask(endpoint))));
    var counts = new HashMap<String, Integer>();
    QuorateException failure = null;
    long wait = Long.MAX_VALUE;
    for (int i = 0; i < endpoints.size(); i++) {
      Vote vote = answers.poll(wait, TimeUnit.NANOSECONDS);
      if (vote == null) {
        break;
      } else if (vote.failure != null) {
        failure = vote.failure;
        continue;
      }
      wait = STRAGGLERS_WAIT;
      if (vote.identity != null
          && counts.merge(vote.identity, 1, Integer::sum) > endpoints.size() / 2) {
        break;
      }
    }
    if (wait != STRAGGLERS_WAIT) {
      throw failure;
    }
    decide(counts);
  }

  private void decide(Map<String, Integer> counts) {
    int most = counts.values().stream().max(Integer::compare).orElse(0);
    var winners = counts.keySet().stream().filter(name -> counts.get(name) == most).toList();
    if (winners.size() > 1) {
      throw new QuorateException(
          "other-cluster",
          "the endpoints lead to different clusters, with the identities " + winners);
    }
    winners.forEach(winner -> expected.compareAndSet(null, winner));
  }

  /** An endpoint's identity if it names one, or why it did not answer. */
  private record Vote(String identity, QuorateException failure) {}

  private static Vote ask(Endpoint endpoint) {
    var headers = new Metadata();
    headers.put(HEADER, "unknown");
    var found = new AtomicReference<String>();
    Call.Check note =
        (answer, _) -> {
          found.compareAndSet(null, identityIn(answer));
          return null;
        };
    var request = ContractRequest.getDefaultInstance();
    try (var call = new Call<>(endpoint, Rpc.CONTRACT, headers, request, note)) {
      call.take(Servers.TIMEOUT);
    } catch (QuorateException e) {
      // Even a refusal has the identity.
      if (found.get() == null && e.is("unavailable")) {
        return new Vote(null, e);
      }
    } catch (InterruptedException | RuntimeException e) {
      return new Vote(null, QuorateException.unavailable(endpoint + ": " + e));
    }
    return new Vote(found.get(), null);
  }

  private static String identityIn(Metadata answer) {
    String value = answer.get(HEADER);
    return value != null && FORM.matcher(value).matches() ? parse(value) : null;
  }

  private QuorateException check(Endpoint endpoint, Metadata answer, boolean mustConfirm) {
    if (mustConfirm && !answer.containsKey(HEADER)) {
      return QuorateException.unavailable(
          endpoint
              + " does not confirm the cluster's identity: a proxy may be dropping the header "
              + HEADER.name());
    }
    String theirs = identityIn(answer);
    expected.compareAndSet(null, theirs);
    if (theirs != null && theirs.equals(expected.get())) {
      foreignAt.remove(endpoint);
      return null;
    }
    if (theirs == null && !"other-cluster".equals(answer.get(Call.ERROR))) {
      return null;
    }
    // One foreign endpoint is passed over like one that is down.
    long now = System.nanoTime();
    foreignAt.put(endpoint, now);
    long foreign = foreignAt.values().stream().filter(at -> now - at < FOREIGN_FOR).count();
    return new QuorateException(
        foreign == endpoints.size() ? "other-cluster" : "unavailable",
        "%s belongs to another cluster: its identity is %s, but %s is expected"
            .formatted(endpoint, theirs == null ? "unknown" : theirs, expected.get()));
  }
}
