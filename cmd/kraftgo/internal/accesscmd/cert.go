package accesscmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// storePassword is the password of the PKCS12 files. Java does not read such a file without a
// password. The password protects nothing: only the mode of the file keeps other users from reading
// the key.
const storePassword = "changeit"

// CertCommand returns 'kraftgo cert'.
func CertCommand() *cli.Command {
	return &cli.Command{
		Name: "cert", Usage: "create keys and certificates for TLS",
		Subcommands: []*cli.Command{
			{
				Name: "ca", Usage: "create a certificate authority (CA) that all nodes and clients trust", UsageText: "kraftgo cert ca [flags]",
				Description: cmdline.Example("  kraftgo cert ca\n  kraftgo cert node kafka-1.example.org kafka-2.example.org\n  kraftgo cert user alice >alice.properties") +
					"\n\nThe CA's key, ca.key, is enough to issue a certificate for any node and user.\nOnly 'kraftgo cert' needs this key; nodes do not.",
				Flags:  []cli.Flag{&cli.StringFlag{Name: "out", Aliases: []string{"ca"}, Value: "certs", Usage: "the `DIR` to write ca.pem and ca.key to"}, daysFlag(3650)},
				Action: certCA,
			},
			{
				Name: "node", Usage: "create keys and certificates for nodes", UsageText: "kraftgo cert node NAME... [flags]",
				Description: cmdline.Example("  kraftgo cert node kafka-1.example.org kafka-2.example.org\n  kraftgo cert node localhost --host 127.0.0.1 --host ::1") +
					"\n\nNAME is the DNS name or address under which clients reach a node. Prints the lines for the node's settings file.",
				Flags:  certFlags(&cli.StringSliceFlag{Name: "host", Usage: "another DNS name or IP `ADDRESS` of the node; can be repeated"}),
				Action: certNode,
			},
			{
				Name: "user", Usage: "create a key and a certificate for a client", UsageText: "kraftgo cert user NAME [flags]",
				Description: cmdline.Example("  kraftgo cert user alice >alice.properties") + "\n\nPrints the lines for the client's properties file.",
				Flags:       certFlags(), Action: certUser,
			},
		},
	}
}

func daysFlag(days int) cli.Flag {
	return &cli.IntFlag{Name: "days", Value: days, Usage: "how many `DAYS` the certificate is valid"}
}

func certFlags(more ...cli.Flag) []cli.Flag {
	return append(more,
		&cli.StringFlag{Name: "ca", Value: "certs", Usage: "the `DIR` that has the CA; the new keys and certificates are written there too"},
		daysFlag(365),
		&cli.BoolFlag{Name: "pkcs12", Usage: "write a PKCS12 store too, for Java; its password is " + storePassword})
}

// lifetime returns the value of --days.
func lifetime(c *cli.Context) (time.Duration, error) {
	days := c.Int("days")
	if days < 1 || days > 36500 {
		return 0, fmt.Errorf("--days %d: want 1 to 36500", days)
	}
	return time.Duration(days) * 24 * time.Hour, nil
}

func certCA(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	duration, err := lifetime(c)
	if err != nil {
		return err
	}
	dir := c.String("out")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	authority, err := tlskeys.NewAuthority(duration)
	if err != nil {
		return err
	}
	key, err := authority.KeyPEM()
	if err != nil {
		return err
	}
	if err := writeNewFiles([]newFile{{filepath.Join(dir, "ca.key"), key, 0o600}, {filepath.Join(dir, "ca.pem"), authority.CertificatePEM(), 0o644}}); err != nil {
		return err
	}
	return printProperties(c, "the CA, for nodes and clients; keep "+filepath.Join(dir, "ca.key")+" safe",
		"ssl.truststore.type", "PEM", "ssl.truststore.location", filepath.Join(dir, "ca.pem"))
}

func certNode(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "node", 1, 0)
	if err != nil {
		return err
	}
	return issue(c, names, func(a *tlskeys.Authority, name string, duration time.Duration) (*tlskeys.Certificate, error) {
		return a.IssueNode(name, append([]string{name}, c.StringSlice("host")...), duration)
	})
}

func certUser(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "user", 1, 1)
	if err != nil {
		return err
	}
	if name := names[0]; strings.HasPrefix(name, ".") || strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r == '/' || r == os.PathSeparator }) {
		return fmt.Errorf("user %q: the key is written to a file with this name, so the name must not begin with a dot, or have a slash", name)
	}
	return issue(c, names, (*tlskeys.Authority).IssueUser)
}

// issue makes a certificate for each name by calling issueOne. It writes the certificates to files,
// and prints the settings that use them.
func issue(c *cli.Context, names []string, issueOne func(*tlskeys.Authority, string, time.Duration) (*tlskeys.Certificate, error)) error {
	duration, err := lifetime(c)
	if err != nil {
		return err
	}
	dir := c.String("ca")
	authority, err := readAuthority(dir)
	if err != nil {
		return err
	}
	var files []newFile
	var certificates []*tlskeys.Certificate
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return fmt.Errorf("the name %s is given twice", name)
		}
		certificate, err := issueOne(authority, name, duration)
		if err != nil {
			return err
		}
		certificates = append(certificates, certificate)
		files = append(files, newFile{filepath.Join(dir, name+".pem"), certificate.PEM(), 0o600})
		if c.Bool("pkcs12") {
			store, err := certificate.PKCS12(storePassword)
			if err != nil {
				return err
			}
			files = append(files, newFile{filepath.Join(dir, name+".p12"), store, 0o600})
		}
	}
	if err := writeNewFiles(files); err != nil {
		return err
	}
	for i, name := range names {
		title := "node " + name
		var lines []string
		if c.Command.Name == "user" {
			title = "user " + name + ", whose principal is User:" + certificates[i].Principal()
			lines = []string{"security.protocol", "SSL"}
		}
		if c.Bool("pkcs12") {
			store := filepath.Join(dir, name+".p12")
			lines = append(lines, "ssl.keystore.type", "PKCS12", "ssl.keystore.location", store, "ssl.keystore.password", storePassword,
				"ssl.truststore.type", "PKCS12", "ssl.truststore.location", store, "ssl.truststore.password", storePassword)
		} else {
			lines = append(lines, "ssl.keystore.type", "PEM", "ssl.keystore.location", filepath.Join(dir, name+".pem"),
				"ssl.truststore.type", "PEM", "ssl.truststore.location", filepath.Join(dir, "ca.pem"))
		}
		if err := printProperties(c, title+"; valid until "+certificates[i].NotAfter().UTC().Format(time.DateOnly), lines...); err != nil {
			return err
		}
	}
	return nil
}

// readAuthority reads the authority that 'cert ca' has written to a directory.
func readAuthority(dir string) (*tlskeys.Authority, error) {
	certificate, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no CA in %s: make one with 'kraftgo cert ca --out %s', or give --ca DIR", dir, escape.Word(dir))
	}
	if err != nil {
		return nil, err
	}
	key, err := os.ReadFile(filepath.Join(dir, "ca.key"))
	if err != nil {
		return nil, err
	}
	authority, err := tlskeys.ReadAuthority(certificate, key)
	if err != nil {
		return nil, fmt.Errorf("the CA in %s: %w", dir, err)
	}
	return authority, nil
}

// newFile is a file that writeNewFiles creates.
type newFile struct {
	name string
	data []byte
	mode fs.FileMode
}

// writeNewFiles creates files. If one of them exists already, it returns an error and creates none
// of them.
func writeNewFiles(files []newFile) error {
	for _, f := range files {
		if _, err := os.Lstat(f.name); err == nil {
			return fmt.Errorf("%s is there already, and keys are never overwritten: move it away first", f.name)
		}
	}
	for _, f := range files {
		out, err := os.OpenFile(f.name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.mode)
		if err != nil {
			return err
		}
		_, err = out.Write(f.data)
		if err := errors.Join(err, out.Close()); err != nil {
			return err
		}
	}
	return nil
}

// printProperties prints a properties file with a comment above. The parameter pairs has each name
// followed by its value. The paths in settings such as ssl.keystore.location become absolute, since
// the program that reads the file may run in another directory.
func printProperties(c *cli.Context, comment string, pairs ...string) error {
	fmt.Fprintln(c.App.Writer, "#", comment)
	for i := 0; i < len(pairs); i += 2 {
		name, value := pairs[i], pairs[i+1]
		if strings.HasSuffix(name, ".location") {
			var err error
			if value, err = filepath.Abs(value); err != nil {
				return err
			}
		}
		fmt.Fprint(c.App.Writer, config.FormatProperty(name, value))
	}
	return nil
}
