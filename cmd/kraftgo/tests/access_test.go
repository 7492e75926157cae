package tests

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// Users are added, listed and removed, and their passwords changed. --generate writes a new
// password to a file, and nowhere else.
func TestUserCommands(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	const good = "correct horse"
	if got := sh.Must(t, good+"\r\n", "user", "add", "alice"); got != "added user alice\n" {
		t.Errorf("got %q, want %q", got, "added user alice\n")
	}
	if _, stderr, code := sh.Run(good, "user", "add", "alice"); code != 2 || !strings.Contains(stderr, "'kraftgo user passwd alice'") {
		t.Errorf("add a user that exists: exit %d, want 2 and a hint at 'user passwd'; got %s", code, stderr)
	}
	sh.Ends(t, 1, "password1", "user add bob", "the password is too weak: it is among the first that are guessed. --generate makes a good one")
	if _, stderr, code := sh.Run(good, "user", "passwd", "bob"); code != 2 || !strings.Contains(stderr, "user bob does not exist") {
		t.Errorf("change the password of a user that does not exist: exit %d, want 2; got %s", code, stderr)
	}
	// The new password is for one mechanism only. The old password must then not stay valid for the
	// other mechanism.
	sh.Must(t, "another horse", "user", "passwd", "alice", "--mechanism", "scram-sha-512", "--iterations", "8192")
	if got, want := sh.Must(t, "", "user", "list"), "USER   MECHANISM      ITERATIONS\nalice  SCRAM-SHA-512  8192\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	for _, flags := range [][]string{nil, {"--mechanism", "scram-sha-512"}} {
		sh.Must(t, good, append([]string{"user", "passwd", "alice"}, flags...)...)
		users := commandtest.Parse[[]access.User](t, sh.Must(t, "", "user", "list", "--format", "json"))
		if len(users) != 1 || len(users[0].Credentials) != 1 || users[0].Credentials[0] != (access.Credential{Mechanism: "SCRAM-SHA-512", Iterations: 8192}) {
			t.Errorf("after a new password with flags %q: got %+v, want the same mechanism and iterations", flags, users)
		}
	}

	// With --keep-other, the user has two passwords until the former one is removed.
	sh.Fails(t, 1, "--mechanism must name the one mechanism", "user", "passwd", "alice", "--keep-other")
	sh.Fails(t, 2, "has a password for SCRAM-SHA-512 alone", "user", "passwd", "alice", "--keep-other", "--mechanism", "scram-sha-512", "--generate", "--out", filepath.Join(t.TempDir(), "refused"))
	sh.Must(t, "yet another horse", "user", "passwd", "alice", "--keep-other", "--mechanism", "scram-sha-256")
	if got, want := sh.Must(t, "", "user", "list"), "USER   MECHANISM      ITERATIONS\nalice  SCRAM-SHA-256  4096\nalice  SCRAM-SHA-512  8192\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got, want := sh.Must(t, "", "user", "remove", "alice", "--mechanism", "scram-sha-512"), "removed the SCRAM-SHA-512 password of user alice\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	sh.Fails(t, 2, "no password for SCRAM-SHA-512", "user", "remove", "alice", "--mechanism", "scram-sha-512")
	sh.Fails(t, 2, "'kraftgo user remove alice' removes the user", "user", "remove", "alice", "--mechanism", "scram-sha-256")

	file := filepath.Join(t.TempDir(), "client.properties")
	out := sh.Must(t, "", "user", "add", `b"\ob`, "--generate", "--out", file)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
		t.Errorf("the file with the password has mode %v, %v; want 0600", info.Mode(), err)
	}
	properties, err := config.ParseProperties(text)
	if err != nil {
		t.Fatal(err)
	}
	login, err := sasl.ParseJAAS(properties["sasl.jaas.config"])
	if password := login.Options["password"]; err != nil || login.Options["username"] != `b"\ob` || len(password) < 20 || strings.Contains(out, password) {
		t.Errorf("got the error %v and the login %q, printed %q; want the name, and a long password that is only in the file:\n%s", err, login.Options, out, text)
	}
	sh.Fails(t, 1, "the file exists", "user", "passwd", "alice", "--generate", "--out", file)
	if got := sh.Must(t, "", "user", "remove", "alice"); got != "removed user alice\n" {
		t.Errorf("got %q, want %q", got, "removed user alice\n")
	}
	sh.Fails(t, 2, "user alice does not exist", "user", "remove", "alice")
}

// A client can log in with the file that --generate has written, until the password is changed.
func TestGeneratedPropertiesLogIn(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	plain, login := port.Reserve(t), port.Reserve(t)
	kraftgotest.Start(t, nil, func(c *cluster.Config) {
		c.Settings["listeners"] = "PLAINTEXT://" + plain + ",SASL_PLAINTEXT://" + login
		c.Settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"
		c.Settings["sasl.enabled.mechanisms"] = "SCRAM-SHA-256,SCRAM-SHA-512"
		c.Settings["connection.failed.authentication.delay.ms"] = "1"
	})
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", plain)
	dir := t.TempDir()
	old, renewed := filepath.Join(dir, "old"), filepath.Join(dir, "new")
	sh.Must(t, "", "user", "add", "alice", "--generate", "--out", old)
	sh.Must(t, "", "topic", "list", "-b", login, "--command-config", old)
	sh.Must(t, "", "user", "passwd", "alice", "--generate", "--out", renewed)
	sh.Must(t, "", "topic", "list", "-b", login, "--command-config", renewed)
	if _, stderr, code := sh.Run("", "topic", "list", "-b", login, "--command-config", old); code != 2 {
		t.Errorf("the old password: exit %d, want 2: %s", code, stderr)
	}
}

// terminalCommand is a command that runs in a terminal, and the side of the terminal on which a
// user types and reads.
type terminalCommand struct {
	command *exec.Cmd
	testEnd *os.File
	in      *bufio.Reader
	shown   string // what the terminal has shown so far
}

func startInTerminal(t *testing.T, sh *commandtest.Shell, args ...string) *terminalCommand {
	t.Helper()
	testEnd, commandEnd := commandtest.OpenTerminal(t)
	p := exec.Command(os.Args[0], args...)
	p.Env = sh.ProcessVariables()
	p.Stdin, p.Stdout, p.Stderr = commandEnd, commandEnd, commandEnd
	p.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Process.Kill() }) // it has ended, unless the test failed
	return &terminalCommand{command: p, testEnd: testEnd, in: bufio.NewReader(testEnd)}
}

// expect reads the terminal's output until the output ends with the parameter text.
func (y *terminalCommand) expect(t *testing.T, text string) {
	t.Helper()
	for !strings.HasSuffix(y.shown, text) {
		b, err := y.in.ReadByte()
		if err != nil {
			t.Fatalf("%v before %q was shown: %q", err, text, y.shown)
		}
		y.shown += string(b)
	}
}

// A terminal does not show a password that is typed.
func TestTypedPasswordsAreHidden(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	y := startInTerminal(t, sh, "user", "add", "alice")
	for _, question := range []string{"New password of user alice: ", "The same again: "} {
		y.expect(t, question)
		if _, err := y.testEnd.WriteString("correct horse\n"); err != nil {
			t.Fatal(err)
		}
	}
	y.expect(t, "added user alice")
	if err := y.command.Wait(); err != nil {
		t.Error(err)
	}
	if strings.Contains(y.shown, "horse") {
		t.Errorf("the terminal showed the password: %q", y.shown)
	}
}

// A signal that comes while a password is typed ends the command. The terminal then shows typed
// text again.
func TestTheTerminalIsRestoredAfterASignal(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	y := startInTerminal(t, sh, "user", "add", "alice", "-b", "127.0.0.1:1")
	echoes := func() bool {
		t.Helper()
		state, err := unix.IoctlGetTermios(int(y.testEnd.Fd()), commandtest.GetTermios)
		if err != nil {
			t.Fatal(err)
		}
		return state.Lflag&unix.ECHO != 0
	}
	y.expect(t, "New password of user alice: ")
	if echoes() {
		t.Error("the terminal shows what is typed at the question")
	}
	if _, err := y.testEnd.WriteString("half a pass\x03"); err != nil {
		t.Fatal(err)
	}
	// The terminal is not the controlling terminal of the process, so Ctrl-C (\x03) sends the
	// process no signal.
	if err := y.command.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	_ = y.command.Wait() // the exit code says how it ended
	if code := y.command.ProcessState.ExitCode(); code != exit.CodeInterrupted || !echoes() {
		t.Errorf("exit %d, want %d; the terminal shows what is typed: %v, want true", code, exit.CodeInterrupted, echoes())
	}
}

func TestACLCommands(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	// With this setting, ACLs can be created and listed, but brokers do not enforce them.
	sh.StartBroker(t, map[string]string{"cluster.acls": "stored"})
	const produce = "User:alice may write topic orders\nUser:alice may describe topic orders\n"
	if got := sh.Must(t, "", "acl", "grant", "alice", "produce", "topic", "orders"); got != produce {
		t.Errorf("got\n%swant\n%s", got, produce)
	}
	sh.Must(t, "", "acl", "grant", "alice", "write", "topic", "ord*", "--deny", "--host", "10.0.0.0/8")
	want := `PRINCIPAL   PERMISSION  OPERATION  RESOURCE  PATTERN  NAME    HOST
User:alice  deny        write      topic     prefix   ord*    10.0.0.0/8
User:alice  allow       write      topic     literal  orders  *
User:alice  allow       describe   topic     literal  orders  *
`
	if got := sh.Must(t, "", "acl", "list", "topic", "orders"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := sh.Must(t, "", "acl", "list", "--user", "bob", "--format", "json"); got != "[]\n" {
		t.Errorf("got the rules %q for bob, want none", got)
	}
	if rules := commandtest.Parse[[]access.ACL](t, sh.Must(t, "", "acl", "list", "topic", "--format", "json")); len(rules) != 3 || !rules[0].Deny || !rules[0].Prefix {
		t.Errorf("got %+v, want three rules, the first of which denies and is for a prefix", rules)
	}

	if got := sh.Must(t, "", "acl", "can", "alice", "write", "topic", "orders"); got != "yes: by the ACL 'User:alice may write topic orders'\n" {
		t.Errorf("got %q, want %q", got, "yes: by the ACL 'User:alice may write topic orders'\n")
	}
	out, stderr, code := sh.Run("", "acl", "can", "alice", "write", "topic", "orders", "--host", "10.0.0.1")
	if code != 1 || out != "no: by the ACL 'User:alice may not write topic ord* from 10.0.0.0/8'\n" || !strings.Contains(stderr, "do not enforce") {
		t.Errorf("exit %d, want 1; got %q and %q, want the rule that denies, and a note that brokers do not enforce it", code, out, stderr)
	}

	sh.Fails(t, 2, "nothing was removed", "acl", "revoke", "alcie", "produce", "topic", "orders")
	sh.Fails(t, 2, "nothing was removed", "acl", "revoke", "alice", "produce", "topic", "orders*")
	if got := sh.Must(t, "", "acl", "revoke", "alice", "produce", "topic", "orders"); got != "removed: "+strings.Replace(produce, "\n", "\nremoved: ", 1) {
		t.Errorf("got %q, want %q", got, "removed: "+strings.Replace(produce, "\n", "\nremoved: ", 1))
	}
	if rules := commandtest.Parse[[]access.ACL](t, sh.Must(t, "", "acl", "list", "--format", "json")); len(rules) != 1 {
		t.Errorf("after revoke, the rules are %+v; want only the one that denies", rules)
	}
}

func TestBrokersWithoutACLsSayHowToTurnThemOn(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	for _, args := range []string{"acl list", "acl grant alice produce topic t", "acl revoke alice produce topic t", "acl can alice read topic t"} {
		sh.Fails(t, 2, "cluster.acls turns them on", strings.Fields(args)...)
	}
}

func TestQuotaCommands(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	if got := sh.Must(t, "", "quota", "set", "--user", "alice", "--produce", "10MB", "--fetch", "1048576", "--requests", "50%"); got != "user alice: produce 10MB, fetch 1048576, requests 50%\n" {
		t.Errorf("got %q, want %q", got, "user alice: produce 10MB, fetch 1048576, requests 50%\n")
	}
	sh.Must(t, "", "quota", "set", "--default-user", "--fetch", "1.5 MB")
	if _, stderr, code := sh.Run("", "quota", "set", "--address", "10.0.0.1", "--connections", "10"); code != 0 || stderr != "" {
		t.Errorf("limit the connections of an address: exit %d, %q; want 0 and no note", code, stderr)
	}
	want := `CLIENTS           PRODUCE  FETCH    REQUESTS  TOPIC-CHANGES  CONNECTIONS
user alice        10MB     1048576  50%       -              -
any user          -        1.5MB    -         -              -
address 10.0.0.1  -        -        -         -              10
`
	if got := sh.Must(t, "", "quota", "list"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	want = `QUOTA     LIMIT    SET ON      SHARED BY ALL CLIENTS OF  COMES BEFORE
produce   10MB     user alice  user alice                -
fetch     1048576  user alice  user alice                any user
requests  50%      user alice  user alice                -
`
	if got := sh.Must(t, "", "quota", "resolve", "--user", "alice", "--client-id", "app"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := sh.Must(t, "", "quota", "remove", "--user", "alice", "--fetch"); got != "removed: user alice, fetch 1048576\n" {
		t.Errorf("got %q, want %q", got, "removed: user alice, fetch 1048576\n")
	}
	sh.Must(t, "", "quota", "remove", "--user", "alice")
	sh.Fails(t, 2, "nothing was removed", "quota", "remove", "--user", "alice")
	if list := commandtest.Parse[[]access.Quotas](t, sh.Must(t, "", "quota", "list", "--format", "json")); len(list) != 2 || list[0].Values["consumer_byte_rate"] != 1.5e6 {
		t.Errorf("got %+v, want two entries, the first with a fetch quota of 1.5 MB/s", list)
	}
}

func TestWrongUseOfAccessCommands(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", "127.0.0.1:1")
	for args, text := range map[string]string{
		"user add":                                    "which user?",
		"user add User:alice":                         "did you mean 'kraftgo user add alice'?",
		"user add alice --mechanism plain":            "--mechanism plain",
		"user add alice --iterations 100":             "--iterations 100",
		"user add alice --generate":                   "--generate and --out go together",
		"user add alice":                              "the password is empty",
		"acl grant alice read":                        "who may do what",
		"acl can alice read,write topic t":            "one operation",
		"acl list tpic":                               "did you mean topic?",
		"quota set --user alice":                      "no limit is given",
		"quota set --fetch 1MB":                       "for whom?",
		"quota set --user a --default-user --fetch 1": "give one",
		"quota set --address 10.0.0.1 --fetch 1MB":    "an address has only the quota --connections",
		"quota set --user a --connections 5":          "--connections",
		"quota set --user a --requests many":          "want a number above 0",
		"quota set --user a --address b --fetch 1":    "neither",
		"quota resolve alice":                         "left over",
	} {
		sh.Fails(t, 1, text, strings.Fields(args)...)
	}
}
