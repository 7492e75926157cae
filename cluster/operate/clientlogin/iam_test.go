package clientlogin

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	libraryaws "github.com/twmb/franz-go/pkg/sasl/aws"
)

// checkIAMLogin checks the first message of either form by the steps of Amazon's Signature Version 4, with the secret "secret/of+ID".
// It returns the key's id, the region and the session token, or "" if the signature is wrong.
func checkIAMLogin(message []byte) string {
	host, query := "", url.Values{}
	if _, token, isBearer := strings.Cut(string(message), "auth=Bearer "); isBearer {
		text, _ := base64.RawURLEncoding.DecodeString(strings.TrimRight(token, "\x01"))
		u, err := url.Parse(string(text))
		if err != nil || u.Scheme != "https" || !u.Query().Has("User-Agent") {
			return ""
		}
		host, query = u.Host, u.Query()
		query.Del("User-Agent")
	} else {
		var fields map[string]string
		if json.Unmarshal(message, &fields) != nil || fields["version"] != "2020_10_22" {
			return ""
		}
		host = fields["host"]
		for _, name := range strings.Fields("Action X-Amz-Algorithm X-Amz-Credential X-Amz-Date X-Amz-Expires X-Amz-Security-Token X-Amz-SignedHeaders X-Amz-Signature") {
			if value := fields[strings.ToLower(name)]; value != "" {
				query.Set(name, value)
			}
		}
	}
	signature := query.Get("X-Amz-Signature")
	query.Del("X-Amz-Signature")
	id, scope, _ := strings.Cut(query.Get("X-Amz-Credential"), "/")
	parts := strings.Split(scope, "/")
	if len(parts) != 4 || parts[2] != "kafka-cluster" || query.Get("Action") != "kafka-cluster:Connect" {
		return ""
	}
	request := fmt.Sprintf("GET\n/\n%s\nhost:%s\n\nhost\n%x", strings.ReplaceAll(query.Encode(), "+", "%20"), host, sha256.Sum256(nil))
	key := []byte("AWS4secret/of+" + id)
	for _, part := range append(parts, fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", query.Get("X-Amz-Date"), scope, sha256.Sum256([]byte(request)))) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(part))
		key = h.Sum(nil)
	}
	if signature != fmt.Sprintf("%x", key) {
		return ""
	}
	return strings.TrimSpace(id + " " + parts[1] + " " + query.Get("X-Amz-Security-Token"))
}

// serveIAM starts a broker that knows only logins and Metadata. As its cluster id it returns what checkIAMLogin has found.
func serveIAM(t *testing.T) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	serve := func(c net.Conn) {
		defer c.Close()
		for user := ""; ; {
			var size uint32
			if binary.Read(c, binary.BigEndian, &size) != nil {
				return
			}
			frame := make([]byte, size)
			if _, err := io.ReadFull(c, frame); err != nil {
				return
			}
			request := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
			request.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
			response := request.ResponseKind()
			switch r := response.(type) {
			case *kmsg.ApiVersionsResponse:
				r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 3, MaxVersion: 4}, {ApiKey: 17, MaxVersion: 1}, {ApiKey: 18, MaxVersion: 3}, {ApiKey: 36, MaxVersion: 1}}
			case *kmsg.SASLAuthenticateResponse:
				_ = request.ReadFrom(frame[10+binary.BigEndian.Uint16(frame[8:]):]) // a wrong one is refused below
				message := request.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes
				if user = checkIAMLogin(message); user == "" {
					r.ErrorCode = kerr.SaslAuthenticationFailed.Code
				} else if message[0] == '{' {
					r.SASLAuthBytes = []byte(`{"version":"2020_10_22","request-id":"1"}`)
				}
			case *kmsg.MetadataResponse:
				r.ClusterID = &user
			}
			body := response.AppendTo(frame[4:8:8])
			if _, err := c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
				return
			}
		}
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go serve(c)
		}
	}()
	return l.Addr().String()
}

// tryIAM logs in, and returns what the server has seen, or the error.
func tryIAM(t *testing.T, address string, options []kgo.Opt, err error) string {
	if err != nil {
		return err.Error()
	}
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.RequestRetries(0))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	response, err := client.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrMetadataRequest())
	if err != nil {
		return err.Error()
	}
	return "as " + *response.(*kmsg.MetadataResponse).ClusterID + "."
}

var iamForms = map[string]map[string]string{
	"software.amazon.msk.auth.iam.IAMLoginModule": {
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "AWS_MSK_IAM", clientHandlerProperty: "software.amazon.msk.auth.iam.IAMClientCallbackHandler",
	},
	"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule": {
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", loginHandlerProperty: iamBearerHandler, clientHandlerProperty: iamBearerHandler,
	},
}

// setAWSEnvironment replaces all variables that the login reads.
func setAWSEnvironment(t *testing.T, values map[string]string) {
	for _, name := range strings.Fields("ACCESS_KEY_ID SECRET_ACCESS_KEY SESSION_TOKEN REGION DEFAULT_REGION PROFILE CONFIG_FILE SHARED_CREDENTIALS_FILE " +
		"WEB_IDENTITY_TOKEN_FILE CONTAINER_CREDENTIALS_RELATIVE_URI CONTAINER_CREDENTIALS_FULL_URI CONTAINER_AUTHORIZATION_TOKEN_FILE EC2_METADATA_SERVICE_ENDPOINT") {
		t.Setenv("AWS_"+name, values[name])
	}
}

func TestIAMLogins(t *testing.T) {
	address, home := serveIAM(t), t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	_ = os.Mkdir(filepath.Join(home, ".aws"), 0o700) // the writes report its error
	for name, text := range map[string]string{
		"credentials": "\ufeff[default]\r\naws_access_key_id = FILE\r\n# aws_access_key_id = OLD\r\nAWS_SECRET_ACCESS_KEY=secret/of+FILE ; new\r\n\r\n" +
			"[ ops ] # at night\r\naws_access_key_id=OPS\r\naws_secret_access_key=secret/of+OPS\r\naws_session_token=to+k/en==\r\n[half]\naws_access_key_id=HALF",
		"config": "[default]\nregion = eu-west-1\n[profile ops]\nregion = us-east-2\n[profile role]\nrole_arn = arn:aws:iam::1:role/r\n",
	} {
		if err := os.WriteFile(filepath.Join(home, ".aws", name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	type values = map[string]string
	inEnvironment := values{"ACCESS_KEY_ID": "ENV", "SECRET_ACCESS_KEY": "secret/of+ENV", "REGION": "ap-south-1"}
	for _, c := range []struct {
		properties, environment values
		option, want            string
	}{
		{values{awsKeyID: "OWN", awsSecretKey: "secret/of+OWN", awsRegion: "sa-east-1"}, inEnvironment, "", "as OWN sa-east-1."},
		{nil, inEnvironment, "", "as ENV ap-south-1."},
		{nil, nil, "", "as FILE eu-west-1."},
		{nil, values{"PROFILE": "ops"}, "", "as OPS us-east-2 to+k/en==."},
		{nil, inEnvironment, ` awsProfileName="ops"`, "as OPS ap-south-1 to+k/en==."},
		{values{awsKeyID: "OWN", awsSecretKey: "wrong"}, nil, "", "SASL_AUTHENTICATION_FAILED"},
		{values{awsKeyID: "OWN"}, inEnvironment, "", "only one in the client properties"},
		{nil, values{"PROFILE": "half"}, "", "only one in the AWS profile half"},
		{nil, values{"PROFILE": "none"}, "", "has no keys"},
		{nil, values{"PROFILE": "role"}, "", "assumes a role"},
		{nil, inEnvironment, ` awsRoleArn="arn"`, "awsRoleArn is not supported"},
		{nil, values{"CONFIG_FILE": filepath.Join(home, "none")}, "", "in which AWS region"},
	} {
		for module, form := range iamForms {
			properties := maps.Clone(form)
			maps.Copy(properties, c.properties)
			properties["sasl.jaas.config"] = module + " required" + c.option + ";"
			setAWSEnvironment(t, c.environment)
			options, _, err := Options(properties)
			if got := tryIAM(t, address, options, err); !strings.Contains(got, c.want) {
				t.Errorf("a command with %v: %s; want %s", properties, got, c.want)
			}
			portable, notes, err := Portable(properties)
			if err == nil {
				if !HasSecret(portable) || (len(notes) > 0) != (portable[awsSessionToken] != "") {
					t.Errorf("%v: has a secret: %t; notes: %q", portable, HasSecret(portable), notes)
				}
				setAWSEnvironment(t, values{"ACCESS_KEY_ID": "BROKER", "SECRET_ACCESS_KEY": "secret/of+BROKER", "SESSION_TOKEN": "broker", "REGION": "me-south-1"})
				options, err = PortableOptions(portable, nil)
			}
			if got := tryIAM(t, address, options, err); !strings.Contains(got, c.want) {
				t.Errorf("a broker with %v: %s; want %s", portable, got, c.want)
			}
		}
	}

	setAWSEnvironment(t, inEnvironment)
	for _, option := range []string{"", " awsProfileName=ops"} {
		options, err := PortableOptions(values{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "AWS_MSK_IAM", "sasl.jaas.config": "a.IAMLoginModule required" + option + ";"}, nil)
		if err == nil {
			t.Errorf("a broker accepts a login without keys, and logs in %s", tryIAM(t, address, options, nil))
		}
	}
	// The server is right if it accepts a client that someone else has written.
	library := libraryaws.Auth{AccessKey: "LIB", SecretKey: "secret/of+LIB", SessionToken: "a+b"}.AsManagedStreamingIAMMechanism()
	if got := tryIAM(t, address, []kgo.Opt{kgo.SASL(library)}, nil); got != "as LIB ap-south-1 a+b." {
		t.Errorf("the client library's login: %s", got)
	}
}

// A command logs in with a role, and renews its keys. A broker with the same environment never asks for them.
func TestOnlyACommandUsesARole(t *testing.T) {
	var requests atomic.Int32
	roles := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/role") { // the instance's token, and its list of roles
			fmt.Fprint(w, "role")
			return
		}
		fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": "R%d", "SecretAccessKey": "secret/of+R%[1]d", "Token": "t", "Expiration": %q}`, requests.Add(1), time.Now().Format(time.RFC3339))
	}))
	defer roles.Close()
	address, none := serveIAM(t), filepath.Join(t.TempDir(), "none")
	for _, c := range []struct{ containerURI, instanceRole, want string }{
		{roles.URL + "/role", "", "as R2 eu-west-1 t."}, {"", "true", "as R2 eu-west-1 t."}, {"", "", "aws.instanceRole=true"}, {"", "yes", "want true or false"},
	} {
		setAWSEnvironment(t, map[string]string{
			"CONFIG_FILE": none, "SHARED_CREDENTIALS_FILE": none, "REGION": "eu-west-1", "CONTAINER_CREDENTIALS_FULL_URI": c.containerURI, "EC2_METADATA_SERVICE_ENDPOINT": roles.URL,
		})
		properties := map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "AWS_MSK_IAM", "sasl.jaas.config": "a.IAMLoginModule required;"}
		if c.instanceRole != "" {
			properties[awsInstanceRole] = c.instanceRole
		}
		requests.Store(0)
		if _, err := PortableOptions(properties, nil); err == nil || requests.Load() > 0 {
			t.Errorf("%v: a broker has the error %v after %d requests for keys, want an error and no request", c, err, requests.Load())
		}
		options, _, err := Options(properties)
		if got := tryIAM(t, address, options, err); !strings.Contains(got, c.want) {
			t.Errorf("%v: a command: %s; want %s", c, got, c.want)
		}
		if err != nil {
			continue
		}
		portable, notes, err := Portable(properties)
		if len(notes) != 1 {
			t.Errorf("%v: the notes are %q, want one about temporary keys", c, notes)
		}
		want := fmt.Sprintf("as R%d eu-west-1 t.", requests.Load())
		if err == nil {
			options, err = PortableOptions(portable, nil)
		}
		if got := tryIAM(t, address, options, err); got != want {
			t.Errorf("%v: a broker: %s; want the command's keys: %s", c, got, want)
		}
	}
}

func TestTheRegionIsThatOfTheBrokersName(t *testing.T) {
	login, _ := newIAMLogin(map[string]string{awsKeyID: "A", awsSecretKey: "secret/of+A", awsRegion: "eu-west-1"})
	for host, want := range map[string]string{
		"b-1.shop.abc123.c2.kafka.us-gov-east-1.amazonaws.com": "A us-gov-east-1", "boot-x.c1.kafka-serverless.cn-north-1.amazonaws.com.cn": "A cn-north-1",
		"kafka.example.com": "A eu-west-1",
	} {
		if _, first, err := login.Authenticate(t.Context(), host+":9098"); err != nil || checkIAMLogin(first) != want {
			t.Errorf("%s: %q, %v; want %s", host, checkIAMLogin(first), err, want)
		}
	}
}
