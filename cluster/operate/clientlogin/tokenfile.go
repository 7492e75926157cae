package clientlogin

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/sso"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// WithTokenFile returns properties that log in with the token in a file, whose path is absolute. It
// returns an error if the properties have another login.
func WithTokenFile(properties map[string]string, file sso.File) (map[string]string, error) {
	address := (&url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(string(file)), "/")}).String()
	if properties[endpointProperty] == address {
		return maps.Clone(properties), nil
	}
	for name := range properties {
		if strings.HasPrefix(name, "sasl.") {
			return nil, errors.New("it has another login")
		}
	}
	out := maps.Clone(properties)
	out["sasl.mechanism"], out[endpointProperty] = sasl.OAuthBearer, address
	out["sasl.jaas.config"] = JAASConfig("org.apache.kafka.common.security.oauthbearer", sasl.OAuthBearer, nil)
	out[loginHandlerProperty] = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"
	return out, nil
}

// readTokenFile returns the token in the file with the path of a URL. If 'kraftgo login' has written the
// file, it renews the token first. The provider is then trusted as the brokers in the properties are.
func readTokenFile(ctx context.Context, path string, properties map[string]string) (string, error) {
	if rest := strings.TrimPrefix(path, "/"); filepath.VolumeName(rest) != "" { // as in file:///C:/token
		path = rest
	}
	if _, err := sso.File(path).Read(); errors.Is(err, fs.ErrNotExist) {
		text, err := os.ReadFile(path)
		return strings.TrimSpace(string(textfile.Decode(text))), err
	}
	authorities, err := tlskeys.TrustedPEM(properties)
	if err != nil {
		return "", err
	}
	return sso.File(path).AccessToken(ctx, authorities)
}
