import jakarta.servlet.DispatcherType;
import java.util.EnumSet;
import java.util.List;
import java.util.Properties;
import org.apache.solr.servlet.AuthenticationFilter;
import org.apache.solr.servlet.CoreContainerProvider;
import org.apache.solr.servlet.RateLimitFilter;
import org.apache.solr.servlet.RequiredSolrRequestFilter;
import org.apache.solr.servlet.SolrServlet;
import org.apache.solr.servlet.TracingFilter;
import org.eclipse.jetty.ee10.servlet.ServletContextHandler;
import org.eclipse.jetty.http2.server.HTTP2CServerConnectionFactory;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.HttpConnectionFactory;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.ServerConnector;

/** Node HOME PORT: Solr in Jetty. Maven Central has Solr's libraries, but not its start script. */
public final class Node {
    private Node() {}

    public static void main(String[] args) throws Exception {
        Harness.exitOnFailure();
        var server = new Server();
        var http = new HttpConfiguration();
        // Solr's nodes talk HTTP/2 to each other.
        var connector = new ServerConnector(
            server, new HttpConnectionFactory(http), new HTTP2CServerConnectionFactory(http));
        connector.setHost("127.0.0.1");
        connector.setPort(Integer.parseInt(args[1]));
        server.addConnector(connector);
        server.setHandler(solr(args[0]));
        server.start();
    }

    private static ServletContextHandler solr(String home) {
        var context = new ServletContextHandler("/solr");
        context.setAttribute(CoreContainerProvider.SOLR_SOLR_HOME, home);
        context.setAttribute(CoreContainerProvider.SOLR_PROPERTIES, new Properties());
        context.addEventListener(new CoreContainerProvider());
        for (var filter : List.of(RequiredSolrRequestFilter.class, RateLimitFilter.class,
                TracingFilter.class, AuthenticationFilter.class)) {
            context.addFilter(filter, "/*", EnumSet.of(DispatcherType.REQUEST));
        }
        context.addServlet(SolrServlet.class, "/*");
        return context;
    }
}
