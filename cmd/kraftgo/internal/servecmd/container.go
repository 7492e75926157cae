//go:build linux || darwin

package servecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/metadata/config"
)

const containerHelp = `Example:

  KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 KAFKA_LOG_DIRS=./data kraftgo container

This is the default command of the image. It reads the variables of apache/kafka, confluentinc/cp-kafka and bitnami/kafka, and runs
the node that they describe. Without any of them or a volume for the data, it runs a broker for tests, which loses its data when it
stops, like 'kraftgo dev --client :9092 --advertise 127.0.0.1:9092'. See 'kraftgo manual containers'.`

// ContainerCommand returns 'kraftgo container'.
func ContainerCommand() *cli.Command {
	return &cli.Command{
		Name: "container", Usage: "run a node as Kafka's container images would, from their environment variables",
		UsageText: "kraftgo container [--wait-for FILE] [--replace]", Description: containerHelp,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "wait-for", Usage: "wait until this `FILE` exists and ends with a line break, and read it as server.properties; for a port that is known only after the container has started"},
			replaceFlag(),
			&cli.BoolFlag{Name: scriptFlag, Usage: "for the image with a shell: take the arguments of kafka-server-start after --, and also print Kafka's lines when the node is ready"},
		},
		Action: runContainer,
	}
}

// runContainer runs the node that the variables of Kafka's images describe, or a broker for tests.
func runContainer(c *cli.Context) error {
	script, err := readStartScript(c)
	if err != nil {
		return err
	}
	reexecute(environ.Of(c), false)
	if name := c.String("wait-for"); name != "" {
		if err := exit.EndOnSignal(func(c *cli.Context) error { return awaitFile(c, name) })(c); err != nil {
			return err
		}
	}
	node, err := translateContainer(environ.Of(c).Variables, c.String("wait-for"), script)
	switch {
	case err != nil:
		return err
	case node == nil && c.String("wait-for") != "":
		return fmt.Errorf("--wait-for: %s gives no listeners; write advertised.listeners=PLAINTEXT://HOST:PORT into it", c.String("wait-for"))
	case node == nil:
		return c.App.RunContext(context.WithValue(c.Context, containerKey{}, true), []string{c.App.Name, "dev", "--client", ":9092", "--advertise", "127.0.0.1:9092"})
	}
	conf, err := containerConfig(c, node)
	if err != nil {
		return err
	}
	return runAndLogEnd(c, conf, choosing, func(ctx context.Context, _ *cli.Context, conf *cluster.Config) (startMode, error) {
		mode, err := settle(ctx, conf, cluster.Beginning{Nodes: node.Founders})
		// Without a volume, the directory of the container that had this id is most likely gone. But the id
		// may be wrong, or the volume left out by mistake, so only an operator gives records up.
		conf.ReplaceIfCopied = mode == joining && !node.IsOnVolume
		return mode, err
	})
}

// awaitFile returns when a file is there, and whole.
func awaitFile(c *cli.Context, name string) error {
	fmt.Fprintf(c.App.ErrWriter, "kraftgo: waiting until %s is there and ends with a line break\n", name)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		// A file that is being copied into a container may not have its mode yet.
		content, _, err := readIfThere(name)
		if bytes.HasSuffix(content, []byte("\n")) {
			return nil
		}
		if info, statErr := os.Stat(name); err != nil && statErr == nil && time.Since(info.ModTime()) > time.Second {
			return fmt.Errorf("--wait-for: %w; give a file that this user can read", err)
		}
		select {
		case <-tick.C:
		case <-c.Context.Done():
			return fmt.Errorf("wait for %s: %w", name, c.Context.Err())
		}
	}
}

func readIfThere(name string) (content []byte, exists bool, err error) {
	content, err = os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, false, nil
	}
	return content, err == nil, err
}

// translateContainer returns the node that the variables and this machine describe; nil: none.
func translateContainer(variables environ.Variables, settingsFile string, script *kafkaimage.Script) (*kafkaimage.Node, error) {
	container, err := describeContainer(variables)
	if err != nil {
		return nil, err
	}
	container.SettingsFile, container.Script = settingsFile, script
	node, err := kafkaimage.Translate(container)
	if node != nil && container.Mounts == nil {
		return nil, errors.New("find the volume for the data: /proc/self/mounts cannot be read; mount /proc. Outside of a Linux container, use 'kraftgo dev' or 'kraftgo init'")
	}
	return node, err
}

// describeContainer returns what a node would find on this machine.
func describeContainer(variables environ.Variables) (c kafkaimage.Container, err error) {
	c.Variables, c.ReadFile = variables, readIfThere
	if c.Own, err = cluster.Environment(variables, environ.NonSettingVariables...); err != nil {
		return c, err
	}
	if c.Hostname, err = os.Hostname(); err != nil {
		return c, fmt.Errorf("read the name of this machine: %w", err)
	}
	table, _ := os.ReadFile("/proc/self/mounts") // a broker for tests does without
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 1 {
			c.Mounts = append(c.Mounts, strings.ReplaceAll(fields[1], `\040`, " "))
		}
	}
	c.Directory, _ = os.Getwd() // without it, a relative path counts as one on no volume
	return c, nil
}

// containerConfig returns the configuration of a node, and logs what the translation has noted.
func containerConfig(c *cli.Context, node *kafkaimage.Node) (conf cluster.Config, err error) {
	settings, err := finishSettings(c, node.Settings)
	if err != nil {
		return conf, err
	}
	if conf, err = configOf(c, settings); err != nil {
		return conf, err
	}
	for _, dir := range append([]string{conf.Data}, config.SplitList(settings["log.dirs"])...) {
		if err = os.MkdirAll(dir, 0o700); err == nil {
			err = unix.Access(dir, unix.R_OK|unix.W_OK|unix.X_OK)
		}
		if err != nil {
			return conf, fmt.Errorf("user %d cannot write the data to %s: %w. Run the container as the owner of that directory (user: in a Compose file), give the directory to this user, or keep the data on a volume at /var/lib/kafka/data", os.Getuid(), dir, err)
		}
	}
	conf.ClusterID, conf.OwnNames = node.ClusterID, node.OwnNames
	for _, u := range node.Users {
		conf.Users = append(conf.Users, cluster.User(u))
	}
	if len(node.Ignored) > 0 {
		conf.Log.Info("these variables have no effect in kraftgo", "variables", strings.Join(node.Ignored, ", "))
	}
	for _, warning := range node.Warnings {
		conf.Log.Warn("the container needs attention", "note", warning)
	}
	if node.SecretSource != "" {
		conf.Log.Info("the secret of the nodes is derived from a value that must be the same for all; if it is not, give them KRAFTGO_CLUSTER_SECRET", "from", node.SecretSource)
		conf.Secret, err = node.Secret()
	}
	return conf, err
}
