import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.TreeSet;
import org.apache.accumulo.core.client.Accumulo;
import org.apache.accumulo.core.client.AccumuloClient;
import org.apache.accumulo.core.client.BatchWriter;
import org.apache.accumulo.core.client.Scanner;
import org.apache.accumulo.core.client.admin.NewTableConfiguration;
import org.apache.accumulo.core.data.Mutation;
import org.apache.hadoop.io.Text;

/** Client SERVERS INSTANCE PASSWORD: Accumulo's client, as the user root. */
public final class Client {
    private static final String TABLE = "keys";

    private Client() {}

    public static void main(String[] args) throws Exception {
        Harness.exitOnFailure();
        AccumuloClient client =
            Accumulo.newClient().to(args[1], args[0]).as("root", args[2]).build();
        Harness.serve((verb, key) -> answer(client, verb, key));
    }

    private static Collection<String> answer(AccumuloClient client, String verb, String key)
            throws Exception {
        List<String> words = new ArrayList<>();
        switch (verb) {
            case "create" -> client.tableOperations().create(TABLE, new NewTableConfiguration()
                .withSplits(new TreeSet<>(List.of(new Text("3"), new Text("5"), new Text("8")))));
            case "write" -> {
                // Reversed, consecutive keys spread over all tablets.
                Mutation row = new Mutation(new StringBuilder(key).reverse());
                row.put("f", "q", key);
                try (BatchWriter writer = client.createBatchWriter(TABLE)) {
                    writer.addMutation(row);
                }
            }
            case "read" -> {
                try (Scanner scanner = client.createScanner(TABLE)) {
                    scanner.forEach((cell, value) -> words.add(value.toString()));
                }
            }
            case "manager" -> words.addAll(client.instanceOperations().getManagerLocations());
            case "tservers" -> words.addAll(client.instanceOperations().getTabletServers());
            default -> throw new IllegalArgumentException(verb);
        }
        return words;
    }
}
