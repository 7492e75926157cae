package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/bundle"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const bundleHelp = `Example:

  kraftgo cluster bundle
  kraftgo cluster bundle --log /var/log/kraftgo.log --out /tmp/bundle.tar.gz

The archive has versions, health, settings, replica assignments, measurements, metrics and profiles of the nodes, and the end of
the log files that you name. Its README.txt lists what is missing, and why. By default, a node gives its metrics and profiles only
to commands on its own machine, so run the command on the machine of each node.

The archive has no passwords, keys, tokens or records. But it has names of topics, groups, users, clients and hosts, so look
through it before you publish it.`

func bundleCommand() *cli.Command {
	return &cli.Command{
		Name: "bundle", Usage: "write one archive for a bug report, without secrets", UsageText: "kraftgo cluster bundle [--log FILE]... [--out FILE] [flags]",
		Description: bundleHelp,
		Flags: connection.Flags(
			cmdline.RepeatedFlag("log", "add the end of a log `FILE`"),
			&cli.StringFlag{Name: "out", Usage: "write to this new `FILE`", DefaultText: "kraftgo-bundle-CLUSTER-TIME.tar.gz"}),
		Action: exit.EndOnSignal(clusterBundle),
	}
}

func clusterBundle(c *cli.Context) error {
	if err := cmdline.CheckNoArguments(c); err != nil {
		return err
	}
	options, err := bundleOptions(c)
	if err != nil {
		return err
	}
	if err := checkNewFile(c.String("out")); err != nil {
		return err
	}
	var client *operate.Client
	s, err := connection.Open(c)
	var unreachable exit.BrokerError
	switch {
	case err == nil:
		defer s.Close()
		client = s.Cluster
	case errors.As(err, &unreachable):
		options.ClientErr = err
		fmt.Fprintln(c.App.ErrWriter, "kraftgo:", err)
	default:
		return err
	}
	fmt.Fprintln(c.App.ErrWriter, "collecting; this takes some seconds for each broker")
	bundle := bundle.Collect(c.Context, client, options)
	if err := context.Cause(c.Context); err != nil {
		return fmt.Errorf("nothing was written: %w", err)
	}
	name := cmp.Or(c.String("out"), bundle.Name()+".tar.gz")
	size, err := writeNewFile(name, bundle)
	if err != nil {
		return err
	}
	for _, m := range bundle.Missing {
		fmt.Fprintln(c.App.ErrWriter, "missing:", m)
	}
	fmt.Fprintf(c.App.ErrWriter, "%s, %s\n", plural.Count(len(bundle.Files), "file"), operate.FormatBytes(size))
	_, err = fmt.Fprintln(c.App.Writer, name)
	return err
}

// bundleOptions returns what the flags say. On admin listeners that require a login, the bundle
// uses the login of the client.
func bundleOptions(c *cli.Context) (bundle.Options, error) {
	o := bundle.Options{ProgramVersion: environ.Of(c).Build.String(), Logs: cmdline.RepeatedValues(c, "log")}
	// The log files are read later. Here the command only checks that it can open them, so that a
	// wrong name is an error before anything is collected.
	for _, name := range o.Logs {
		f, err := os.Open(name)
		if err != nil {
			return o, fmt.Errorf("--log: %w", err)
		}
		_ = f.Close() // nothing was written
	}
	properties, err := props.Read(c, c.String("command-config"))
	if err != nil {
		return o, err
	}
	o.Secrets = bundle.Secrets(properties)
	if login, err := sasl.ParseJAAS(properties["sasl.jaas.config"]); err == nil {
		o.Admin.User, o.Admin.Password = login.Options["username"], login.Options["password"]
		o.Secrets = append(o.Secrets, login.Options["password"], login.Options["clientSecret"])
	}
	if strings.HasSuffix(properties["security.protocol"], "SSL") {
		if o.Admin.TLS, _, err = tlskeys.ClientConfig(properties); err != nil {
			return o, fmt.Errorf("--command-config: %w", err)
		}
	}
	return o, nil
}

// checkNewFile returns an error if a file exists already, or if it cannot be created. The name ""
// stands for a new file in the present directory.
func checkNewFile(name string) error {
	if name != "" {
		if _, err := os.Lstat(name); err == nil {
			return fmt.Errorf("%s exists: give another name, or remove it", name)
		}
	}
	f, err := os.CreateTemp(filepath.Dir(name), ".kraftgo-bundle-*")
	if err != nil {
		return fmt.Errorf("%w: name a file in another directory with --out", err)
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// writeNewFile writes a file that does not exist yet, and that only this user can read. If the
// writing fails, it removes the file.
func writeNewFile(name string, content io.WriterTo) (size int64, err error) {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return 0, fmt.Errorf("%s exists: give another name with --out, or remove it", name)
	}
	if err != nil {
		return 0, err
	}
	size, err = content.WriteTo(f)
	if err = errors.Join(err, f.Close()); err != nil {
		err = errors.Join(err, os.Remove(name))
	}
	return size, err
}
