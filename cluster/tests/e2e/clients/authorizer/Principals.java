import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;

import javax.security.auth.x500.X500Principal;

import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

// Writes distinguished names as Java does, and applies rules to them with Kafka's own
// SslPrincipalMapper. Each line of the input has a name in DER as hexadecimal digits, a tab and the
// rules. Each line of the output has the name as text, a tab and the resulting principal, or "!" if
// Kafka fails.
public class Principals {
    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        StringBuilder out = new StringBuilder();
        for (String line; (line = in.readLine()) != null; ) {
            String[] parts = line.split("\t", 2);
            String name = new X500Principal(HexFormat.of().parseHex(parts[0])).getName();
            String principal;
            try {
                principal = SslPrincipalMapper.fromRules(parts[1]).getName(name);
            } catch (Exception e) {
                principal = "!";
            }
            out.append(name).append('\t').append(principal).append('\n');
        }
        System.out.write(out.toString().getBytes(StandardCharsets.UTF_8));
        System.out.flush();
    }
}
