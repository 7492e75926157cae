package servecmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/kubernetes"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/moving"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// KubernetesCommand returns 'kraftgo name'.
func KubernetesCommand() *cli.Command {
	loginFlag := &cli.StringFlag{Name: "login-dir", Usage: "authenticate as admin with the files password and ca.crt in `DIR`"}
	setFlags := func(own ...cli.Flag) []cli.Flag {
		return connection.Flags(append(own,
			&cli.StringFlag{Name: "name", Usage: "the `NAME` of the StatefulSet"},
			&cli.IntFlag{Name: "pods", Usage: "the desired `NUMBER` of pods"},
			loginFlag)...)
	}
	waitFlag := func(usage string) cli.Flag {
		return &cli.DurationFlag{Name: "wait", Value: 10 * time.Minute, Usage: usage}
	}
	accountFlag := &cli.StringFlag{Name: "account-dir", Value: kubernetes.AccountDir, Usage: "the `DIR`ectory with the pod's service account"}
	return &cli.Command{
		Name: "kubernetes", Usage: "the steps that the pods and hooks of the Helm chart run",
		Subcommands: []*cli.Command{
			{
				Name: "zone", Usage: "record the zone of the pod's machine, which the node uses as its rack", UsageText: "kraftgo kubernetes zone MACHINE DIR [flags]",
				Description: cmdline.Example("  kraftgo kubernetes zone worker-3 /data") + "\n\nDIR is the node's data directory. The command needs permission to get that machine (a Node) from Kubernetes.",
				Flags:       []cli.Flag{&cli.StringFlag{Name: "label", Value: "topology.kubernetes.io/zone", Usage: "the machine's `LABEL` that has the zone"}, accountFlag},
				Action:      exit.EndOnSignal(noteZone),
			},
			{
				Name: "prestop", Usage: "wait until the node of this pod can be stopped safely", UsageText: "kraftgo kubernetes prestop [flags]",
				Description: cmdline.Example("  kraftgo kubernetes prestop --wait 10m") + "\n\nThe command waits as 'kraftgo node probe --restart' does, but not for a node that does not serve, or that is demoted for being slow while all others are healthy.",
				Flags: []cli.Flag{waitFlag("wait for at most this `TIME`"), adminFlag(),
					&cli.StringFlag{Name: "service", EnvVars: []string{"CLIENTS_SERVICE"}, Usage: "stop waiting when the Service with this full DNS `NAME` is deleted, as by an uninstall"}},
				Action: exit.EndOnSignal(prestop),
			},
			{
				Name: "prepare", Usage: "before an install or upgrade: check settings and the feature level, and decommission the brokers of pods that will be removed", UsageText: "kraftgo kubernetes prepare --name NAME --pods NUMBER [flags]",
				Description: cmdline.Example("  kraftgo kubernetes prepare --name events --pods 3 -b events:9092 --login-dir /login") + "\n\nIf no pod is removed, the command does not need the brokers, so that an upgrade can repair a cluster that is down.",
				Flags: setFlags(cmdline.RepeatedFlag("set", "a setting for the nodes, as `KEY=VALUE`"), accountFlag,
					&cli.IntFlag{Name: "former-pods", EnvVars: []string{"FORMER_PODS"}, Usage: "the `NUMBER` of pods that the cluster had last, also if they do not exist now"},
					&cli.StringFlag{Name: "throttle", Usage: "throttle replication to this many `BYTES` per second out of each broker, and into each"}),
				Action: exit.EndOnSignal(prepareUpgrade),
			},
			{
				Name: "wait", Usage: "wait until each pod has a broker that is alive", UsageText: "kraftgo kubernetes wait --name NAME --pods NUMBER [flags]",
				Description: cmdline.Example("  kraftgo kubernetes wait --name events --pods 3 -b events:9092 --login-dir /login --out admin.properties"),
				Flags:       setFlags(waitFlag("wait for at most this `TIME`"), &cli.StringFlag{Name: "out", Usage: "write the credentials to `FILE`, for --command-config"}),
				Action:      exit.EndOnSignal(waitForPods),
			},
			{
				Name: "last-point", Usage: "before an uninstall: create a restore point in the backup", UsageText: "kraftgo kubernetes last-point [flags]",
				Description: cmdline.Example("  kraftgo kubernetes last-point -b events:9092 --login-dir /login") + "\n\nIf the cluster creates no consistent restore point within --wait, the command warns and succeeds, so that the uninstall continues.",
				Flags:       connection.Flags(loginFlag, &cli.DurationFlag{Name: "wait", Value: 20 * time.Second, Usage: "try for at most this `TIME`"}),
				Action:      exit.EndOnSignal(takeLastPoint),
			},
			{
				Name: "test", Usage: "write and read a record on each broker, in a topic that is deleted afterwards", UsageText: "kraftgo kubernetes test --name NAME --pods NUMBER [flags]",
				Description: cmdline.Example("  kraftgo kubernetes test --name events --pods 3 -b events:9092 --login-dir /login"),
				Flags:       setFlags(waitFlag("wait for the brokers for at most this `TIME`")),
				Action:      exit.EndOnSignal(testRoundTrip),
			},
		},
	}
}

func readSet(c *cli.Context) (kubernetes.Set, error) {
	s := kubernetes.Set{Name: c.String("name"), Pods: c.Int("pods")}
	if s.Name == "" || s.Pods < 1 {
		return s, errors.New("give --name with the name of the StatefulSet, and --pods with a number from 1")
	}
	return s, cmdline.CheckNoArguments(c)
}

func prepareUpgrade(c *cli.Context) error {
	set, err := readSet(c)
	if err != nil {
		return err
	}
	rate, err := moving.ThrottleRate(c.String("throttle"))
	if err != nil {
		return err
	}
	pairs, err := cmdline.ReadPairs(c, "set")
	if err != nil {
		return err
	}
	switch err := checkNodeSettings(pairs, c.String("login-dir") != ""); {
	case errors.Is(err, kubernetes.ErrNeedsACLs) && c.Int("former-pods") > 0:
		output.PrintNote(c, "warning: %v", err)
	case err != nil:
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := checkRollingUpgrade(c, set.Name); err != nil {
		return err
	}
	api, err := kubernetes.NewAPI(c.String("account-dir"), environ.Of(c).Variables.Get)
	if err != nil {
		return err
	}
	if isLarger, err := api.IsLarger(c.Context, set); err != nil {
		return exit.Refuse("nothing was changed: %w", err)
	} else if !isLarger && c.Int("former-pods") <= set.Pods {
		output.PrintNote(c, "no pod goes")
		return nil
	}
	s, err := connectAsChart(c, connection.ReachTimeout)
	if err != nil {
		return exit.Refuse("nothing was changed, since the brokers that go cannot be drained: %w. Let the cluster run with all its nodes first. If its volumes were deleted, delete the ConfigMap %s-state too", err, set.Name)
	}
	defer s.Close()
	options := moves.Options{Wait: true, BytesPerSecond: rate}
	if err := set.Shrink(c.Context, s.Cluster, options, func(e moves.Event) { moving.PrintEvent(c.App.ErrWriter, e, options) }); err != nil {
		return exit.Refuse("%w", err)
	}
	return nil
}
