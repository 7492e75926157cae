package declare

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
)

// Login is the result of an attempt to log in.
type Login int

// The values of Login.
const (
	LoginNotOffered Login = iota // the listener does not have the mechanism
	LoginAccepted
	LoginRefused
)

// LoginCheck tries a password. Brokers report no hash, so only a login shows whether it is the
// present one. It is called concurrently.
type LoginCheck func(ctx context.Context, user, password, mechanism string) (Login, error)

// NewLoginCheck returns a LoginCheck for the listener that a client reaches with some addresses and
// properties. It returns nil if that listener has no SASL.
func NewLoginCheck(servers []string, properties map[string]string) (LoginCheck, error) {
	protocol, hasSASL := strings.CutPrefix(strings.ToUpper(properties["security.protocol"]), "SASL_")
	if !hasSASL {
		return nil, nil
	}
	transport := map[string]string{"security.protocol": protocol}
	for key, value := range properties {
		if strings.HasPrefix(key, "ssl.") {
			transport[key] = value
		}
	}
	options, _, err := clientlogin.Options(transport) // the caller's own client has shown the warnings
	if err != nil {
		return nil, err
	}
	var preferred atomic.Int64 // index of the server that answered last, so a dead one delays only the first checks
	return func(ctx context.Context, user, password, mechanism string) (login Login, err error) {
		credential := scram.Auth{User: user, Pass: password}
		sasl := credential.AsSha512Mechanism()
		if mechanism == access.ScramSHA256 {
			sasl = credential.AsSha256Mechanism()
		}
		first := int(preferred.Load())
		for i := range servers {
			i = (first + i) % len(servers)
			own := []kgo.Opt{kgo.SeedBrokers(servers[i]), kgo.SASL(sasl), kgo.ClientID("kraftgo-password-check"), kgo.DisableClientMetrics()}
			if login, err = tryLogin(ctx, append(own, options...)); err == nil {
				preferred.Store(int64(i))
				break
			}
		}
		return login, err
	}, nil
}

func tryLogin(ctx context.Context, options []kgo.Opt) (Login, error) {
	client, err := kgo.NewClient(options...)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	_, err = timed(ctx, func(ctx context.Context) (kmsg.Response, error) {
		return client.SeedBrokers()[0].Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	})
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return LoginRefused, nil
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return LoginNotOffered, nil
	}
	return LoginAccepted, err
}
