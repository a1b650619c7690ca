import org.apache.solr.embedded.JettyConfig;
import org.apache.solr.embedded.JettySolrRunner;

/** Node HOME PORT: Solr in Jetty. Maven Central has Solr's libraries, but not its start script. */
public final class Node {
    private Node() {}

    public static void main(String[] args) throws Exception {
        Harness.exitOnFailure();
        int port = Integer.parseInt(args[1]);
        new JettySolrRunner(args[0], JettyConfig.builder().setPort(port).build()).start();
    }
}
