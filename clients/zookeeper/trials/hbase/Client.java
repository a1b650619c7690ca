import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.Admin;
import org.apache.hadoop.hbase.client.ColumnFamilyDescriptorBuilder;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.client.Put;
import org.apache.hadoop.hbase.client.Table;
import org.apache.hadoop.hbase.client.TableDescriptorBuilder;
import org.apache.hadoop.hbase.util.Bytes;

/** HBase's client, which finds the master and the regions through the coordinator. */
public final class Client {
    private static final TableName TABLE = TableName.valueOf("keys");
    private static final byte[] FAMILY = Bytes.toBytes("f");

    private Client() {}

    public static void main(String[] args) throws Exception {
        Harness.exitOnFailure();
        Connection connection = ConnectionFactory.createConnection(HBaseConfiguration.create());
        Harness.serve((verb, key) -> {
            try (Admin admin = connection.getAdmin(); Table table = connection.getTable(TABLE)) {
                return answer(admin, table, verb, key);
            }
        });
    }

    private static Collection<String> answer(Admin admin, Table table, String verb, String key)
            throws Exception {
        List<String> words = new ArrayList<>();
        switch (verb) {
            case "create" -> admin.createTable(
                TableDescriptorBuilder.newBuilder(TABLE)
                    .setColumnFamily(ColumnFamilyDescriptorBuilder.of(FAMILY)).build(),
                new byte[][] {{'3'}, {'5'}, {'8'}});
            case "write" -> table.put(new Put(Bytes.toBytes(reversed(key)))
                .addColumn(FAMILY, FAMILY, Bytes.toBytes(key)));
            case "read" -> table.getScanner(FAMILY)
                .forEach(row -> words.add(Bytes.toString(row.value())));
            case "ports" -> {
                var status = admin.getClusterMetrics();
                var members = new ArrayList<>(status.getLiveServerMetrics().keySet());
                members.add(status.getMasterName());
                members.addAll(status.getBackupMasterNames());
                members.forEach(member -> words.add(String.valueOf(member.getPort())));
            }
            default -> throw new IllegalArgumentException(verb);
        }
        return words;
    }

    /** Spreads consecutive keys over all regions. */
    private static String reversed(String key) {
        return new StringBuilder(key).reverse().toString();
    }
}
