import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.server.authorizer.AuthorizationResult;

// Decides with Kafka's own StandardAuthorizer whether operations are allowed. The input has these
// lines:
//
//   rules SUPERUSERS ALLOWIFNOACL            begins a case, with the authorizer's two settings
//   acl TYPE NAME PATTERN PRINCIPAL HOST OPERATION PERMISSION
//                                            adds an ACL to the case
//   may PRINCIPAL HOST OPERATION TYPE NAME   asks for one resource
//   any PRINCIPAL HOST OPERATION TYPE        asks whether there is any resource of this type for
//                                            which the operation is allowed
//
// Types, patterns, operations and permissions are Kafka's numbers. The output has a line for each
// case, with a letter for each question: A means allowed, and D denied.
public class Decisions {
    record Context(KafkaPrincipal principal, InetAddress clientAddress) implements AuthorizableRequestContext {
        public String listenerName() { return "SASL_SSL"; }
        public SecurityProtocol securityProtocol() { return SecurityProtocol.SASL_SSL; }
        public int requestType() { return 0; }
        public int requestVersion() { return 0; }
        public String clientId() { return "c"; }
        public int correlationId() { return 0; }
    }

    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        StringBuilder out = new StringBuilder();
        StandardAuthorizer authorizer = null;
        Map<Uuid, StandardAcl> acls = new HashMap<>();
        boolean loaded = false;
        for (String line; (line = in.readLine()) != null; ) {
            String[] w = line.split(" ");
            switch (w[0]) {
                case "rules" -> {
                    if (authorizer != null) {
                        out.append('\n');
                    }
                    authorizer = new StandardAuthorizer();
                    authorizer.withPluginMetrics(new PluginMetricsImpl(new Metrics(), Map.of()));
                    authorizer.configure(Map.of("super.users", w[1].equals("-") ? "" : w[1], "allow.everyone.if.no.acl.found", w[2], "node.id", "1"));
                    acls.clear();
                    loaded = false;
                }
                case "acl" -> acls.put(new Uuid(1, acls.size() + 1), new StandardAcl(ResourceType.fromCode(Byte.parseByte(w[1])), w[2], PatternType.fromCode(Byte.parseByte(w[3])),
                        w[4], w[5], AclOperation.fromCode(Byte.parseByte(w[6])), AclPermissionType.fromCode(Byte.parseByte(w[7]))));
                default -> {
                    if (!loaded) {
                        authorizer.loadSnapshot(acls);
                        authorizer.completeInitialLoad();
                        loaded = true;
                    }
                    String[] p = w[1].split(":", 2);
                    Context context = new Context(new KafkaPrincipal(p[0], p[1]), InetAddress.getByName(w[2]));
                    AclOperation op = AclOperation.fromCode(Byte.parseByte(w[3]));
                    ResourceType type = ResourceType.fromCode(Byte.parseByte(w[4]));
                    AuthorizationResult r = w[0].equals("any") ? authorizer.authorizeByResourceType(context, op, type)
                            : authorizer.authorize(context, List.of(new Action(op, new ResourcePattern(type, w[5], PatternType.LITERAL), 1, false, false))).get(0);
                    out.append(r == AuthorizationResult.ALLOWED ? 'A' : 'D');
                }
            }
        }
        System.out.println(out);
    }
}
