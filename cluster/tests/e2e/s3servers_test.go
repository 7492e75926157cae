package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/storage/base/platform"
)

const (
	s3Bucket = "backups"
	s3Region = "us-east-1"
	// s3Probe is an object that every server has. It shows whether the server can be read.
	s3Probe = "probe"
)

// s3Login is a pair of credentials. Garage accepts only keys of the form that those below have.
type s3Login struct{ key, secret string }

var (
	s3Writer = s3Login{"GK" + strings.Repeat("1", 24), strings.Repeat("a", 64)}
	s3Reader = s3Login{"GK" + strings.Repeat("2", 24), strings.Repeat("b", 64)} // may only get and list
)

// commandPrefix returns the words that run a command with these credentials, and with no others.
func (l s3Login) commandPrefix() []string {
	words := []string{"env"}
	for _, variable := range os.Environ() {
		// A node would take the test's variables for settings.
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "AZURE_") || strings.HasPrefix(name, "KRAFTGO_") {
			words = append(words, "-u", name)
		}
	}
	return append(words, "AWS_ACCESS_KEY_ID="+l.key, "AWS_SECRET_ACCESS_KEY="+l.secret, "GS_ACCESS_KEY_ID="+l.key, "GS_SECRET_ACCESS_KEY="+l.secret, l.azureVariable())
}

// s3Address returns the address of a prefix in the bucket, for a server at HOST:PORT.
func s3Address(endpoint, prefix string) string {
	return fmt.Sprintf("s3://%s?endpoint=http://%s&region=%s", filepath.Join(s3Bucket, prefix), endpoint, s3Region)
}

// address is s3Address for any kind of server.
func (s *s3Server) address(endpoint, prefix string) string {
	if s.isAzurite {
		return fmt.Sprintf("azure://%s?endpoint=http://%s/%s", filepath.Join(azuriteAccount, s3Bucket, prefix), endpoint, azuriteAccount)
	}
	return s3Address(endpoint, prefix)
}

// s3Server is the process of an S3 server or of Azurite on loopback, with one bucket.
type s3Server struct {
	isAzurite bool

	t        *testing.T
	dir      string
	endpoint string   // HOST:PORT
	words    []string // the command that starts the server
	cmd      *exec.Cmd
	output   tail
}

// s3ServerNames has the names of the servers in clients/install.
var s3ServerNames = []string{"seaweedfs", "garage", "azurite"}

// startS3Server starts a server, and kills it when the test ends. It skips the test if the server
// is not installed.
func startS3Server(t *testing.T, name string) *s3Server {
	t.Helper()
	if !skipUnlessSelected(t, name) && findMissing(clientsHome(t), name) != "" {
		t.Skipf("%s is not installed; 'cluster/tests/e2e/clients/install %[1]s' installs it", name)
	}
	programs := filepath.Join(requireClient(t, name), "conda", "bin")
	s := &s3Server{t: t, dir: t.TempDir(), endpoint: port.Reserve(t), isAzurite: name == "azurite"}
	if s.isAzurite {
		s.setUpAzurite(must(t, func() (string, error) { return exec.LookPath("node") }), requireClient(t, name))
		return s
	}
	if name == "garage" {
		s.setUpGarage(filepath.Join(programs, "garage"))
	} else {
		s.setUpSeaweedFS(filepath.Join(programs, "weed"))
	}
	eventually(t, "the S3 server stores an object", func() error { return s.putProbe(s3Writer) })
	s.waitUntilReadable()
	if err := s.putProbe(s3Reader); minio.ToErrorResponse(err).Code != minio.AccessDenied {
		t.Fatalf("a write with the credentials for reading gives the error %v, want %s", err, minio.AccessDenied)
	}
	return s
}

func (s *s3Server) setUpSeaweedFS(weed string) {
	t := s.t
	identity := `{"name": %[1]q, "credentials": [{"accessKey": %[1]q, "secretKey": %[2]q}], "actions": [%[3]s]}`
	writeFile(t, filepath.Join(s.dir, "s3.json"), fmt.Sprintf(`{"identities": [%s, %s]}`,
		fmt.Sprintf(identity, s3Writer.key, s3Writer.secret, `"Read", "List", "Write"`),
		fmt.Sprintf(identity, s3Reader.key, s3Reader.secret, `"Read", "List"`)))
	// The paths of the sockets are relative, since their length is limited.
	s.words = []string{
		weed, "-logtostderr", "server", "-dir=" + s.dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
		"-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=1024",
		"-volume.max=64", "-volume.minFreeSpace=100MiB", "-filer", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=s3.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
	}
	portOf := func(address string) string { return strings.TrimPrefix(address, "127.0.0.1:") }
	var master string
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		address, grpcPort := s.endpoint, portOf(port.Reserve(t))
		if part != "s3" {
			address = port.Reserve(t)
		}
		if part == "master" {
			master = address + "." + grpcPort
		}
		s.words = append(s.words, "-"+part+".port="+portOf(address), "-"+part+".port.grpc="+grpcPort)
		// No flag moves this socket, and a killed server leaves it behind.
		t.Cleanup(func() { _ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%s.sock", part, grpcPort)) })
	}
	s.startFirst()
	// SeaweedFS 4.18 does not sync an object before it acknowledges it, not even with
	// 'fs.configure -fsync'. Its objects survive kill -9, but may not survive a power loss.
	s.administer("s3.bucket.create -name "+s3Bucket+"\n", weed, "-logtostderr", "shell", "-master", master)
}

func (s *s3Server) setUpGarage(garage string) {
	rpc := port.Reserve(s.t)
	config := writeFile(s.t, filepath.Join(s.dir, "garage.toml"), fmt.Sprintf(`metadata_dir = "meta"
data_dir = "data"
db_engine = "sqlite"
metadata_fsync = true
data_fsync = true
replication_factor = 1
rpc_bind_addr = %[1]q
rpc_public_addr = %[1]q
rpc_secret = %[2]q

[s3_api]
s3_region = %[3]q
api_bind_addr = %[4]q
`, rpc, strings.Repeat("c", 64), s3Region, s.endpoint))
	s.words = []string{garage, "-c", config, "server"}
	s.startFirst()
	run := func(args ...string) string {
		return s.administer("", append([]string{garage, "-c", config}, args...)...)
	}
	id, _, _ := strings.Cut(run("node", "id", "--quiet"), "@")
	run("layout", "assign", "--zone", "test", "--capacity", "10G", id)
	run("layout", "apply", "--version", "1")
	run("bucket", "create", s3Bucket)
	run("key", "import", "--yes", s3Writer.key, s3Writer.secret)
	run("key", "import", "--yes", s3Reader.key, s3Reader.secret)
	run("bucket", "allow", s3Bucket, "--read", "--write", "--key", s3Writer.key)
	run("bucket", "allow", s3Bucket, "--read", "--key", s3Reader.key)
}

// command returns a command of the server's program. It does not get the environment of the test,
// which may have credentials or settings for other servers.
func (s *s3Server) command(ctx context.Context, words []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr = s.dir, []string{"HOME=" + s.dir, "TMPDIR=" + s.dir}, &s.output
	cmd.SysProcAttr = platform.DieWithParent()
	return cmd
}

// administer runs a command of the server's program with the given input, and returns its output.
func (s *s3Server) administer(input string, words ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	cmd := s.command(ctx, words)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("%s: %v: %s", strings.Join(words, " "), err, out)
	}
	return string(out)
}

// startFirst starts the server for the first time, and returns when it listens.
func (s *s3Server) startFirst() {
	s.t.Helper()
	s.start()
	s.t.Cleanup(func() {
		s.kill()
		if s.t.Failed() {
			s.t.Logf("the S3 server wrote:\n%s", &s.output)
		}
	})
	eventually(s.t, "the S3 server listens", func() error {
		c, err := net.Dial("tcp", s.endpoint)
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// start does not wait for the server, so nodes also meet a server that is only partly up.
func (s *s3Server) start() {
	s.t.Helper()
	cmd := s.command(context.Background(), s.words)
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.cmd = cmd
}

func (s *s3Server) kill() {
	_ = s.cmd.Process.Kill() // it may have ended
	_ = s.cmd.Wait()         // returns an error, since the process was killed
}

func (s *s3Server) client(l s3Login) *minio.Client {
	c, err := minio.New(s.endpoint, &minio.Options{Creds: credentials.NewStaticV4(l.key, l.secret, ""), Region: s3Region, MaxRetries: 1})
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

func (s *s3Server) putProbe(l s3Login) error {
	// Servers keep small objects with their metadata, which they may serve earlier than the data.
	content := strings.NewReader(strings.Repeat("x", 64<<10))
	_, err := s.client(l).PutObject(s.t.Context(), s3Bucket, s3Probe, content, content.Size(), minio.PutObjectOptions{DisableContentSha256: true})
	return err
}

func (s *s3Server) waitUntilReadable() {
	s.t.Helper()
	client := s.client(s3Reader)
	eventually(s.t, "the S3 server returns an object", func() error {
		o, err := client.GetObject(s.t.Context(), s3Bucket, s3Probe, minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		defer o.Close()
		_, err = io.Copy(io.Discard, o)
		return err
	})
}

// The test that all stores of a backup pass also passes on real S3 servers.
func TestBackupStoreOnS3Servers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, name := range s3ServerNames {
		t.Run(name, func(t *testing.T) {
			s := startS3Server(t, name)
			addresses := []string{s.address(s.endpoint, "")}
			if name == "seaweedfs" { // it accepts the signatures of Google's HMAC keys, whose region is "auto"
				addresses = append(addresses, fmt.Sprintf("gs://%s?endpoint=http://%s", s3Bucket, s.endpoint))
			}
			for _, address := range addresses {
				words := append(s3Writer.commandPrefix(), "KRAFTGO_TEST_STORE="+address,
					"go", "test", "github.com/kraftgo/kraftgo/storage/bucket/store", "-count", "1", "-v", "-run", "TestStores$/server")
				stdout, stderr, err := runCommand(t, 10*time.Minute, "", words[0], words[1:]...)
				if err != nil || !strings.Contains(string(stdout), "--- PASS: TestStores/server") {
					t.Errorf("TestStores has not passed for %s (%v):\n%s%s", address, err, stdout, stderr)
				}
			}
		})
	}
}
