import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;

/**
 * Token logs a client in with the OAuth token in a file. The option "file" of sasl.jaas.config
 * names this file.
 */
public final class Token implements AuthenticateCallbackHandler, OAuthBearerToken {
    private String value;

    @Override
    public void configure(Map<String, ?> properties, String mechanism, List<AppConfigurationEntry> entries) {
        try {
            value = new String(Files.readAllBytes(Paths.get((String) entries.get(0).getOptions().get("file"))), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new IllegalArgumentException(e);
        }
    }

    @Override
    public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
        for (Callback c : callbacks) {
            if (!(c instanceof OAuthBearerTokenCallback)) {
                throw new UnsupportedCallbackException(c);
            }
            ((OAuthBearerTokenCallback) c).token(this);
        }
    }

    @Override
    public void close() {}

    @Override
    public String value() {
        return value;
    }

    @Override
    public Set<String> scope() {
        return Collections.emptySet();
    }

    @Override
    public long lifetimeMs() {
        return System.currentTimeMillis() + 3600000;
    }

    @Override
    public String principalName() {
        return "alice";
    }

    @Override
    public Long startTimeMs() {
        return null;
    }
}
