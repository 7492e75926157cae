package main

import (
	"github.com/urfave/cli/v2"
)

func cordonCommand() *cli.Command {
	return &cli.Command{
		Name: "cordon", Usage: "give a broker no new replicas", UsageText: "kraftgo node cordon BROKER [flags]",
		Description: example("  kraftgo node cordon 3") + "\n\nThe broker keeps the replicas that it has, and leads as before. If it is the controller, another broker becomes the controller.\nThe command sets cordoned.log.dirs=* on the broker.",
		Flags:       connectionFlags(formatFlag()),
		Action:      func(c *cli.Context) error { return setCordon(c, true) },
	}
}

func uncordonCommand() *cli.Command {
	return &cli.Command{
		Name: "uncordon", Usage: "let a broker have new replicas again", UsageText: "kraftgo node uncordon BROKER [flags]",
		Description: example("  kraftgo node uncordon 3") + "\n\nThe balancer then gives the broker its share, also if clients have emptied it or have taken its preferred leaderships.",
		Flags:       connectionFlags(formatFlag()),
		Action:      func(c *cli.Context) error { return setCordon(c, false) },
	}
}

// cordonResult is what 'node cordon' and 'node uncordon' print.
type cordonResult struct {
	Broker   int32 `json:"broker"`
	Cordoned bool  `json:"cordoned"`
}

func setCordon(c *cli.Context, cordon bool) error {
	id, err := brokerArgument(c)
	if err != nil {
		return err
	}
	if err := checkFormat(c); err != nil {
		return err
	}
	return withChange(c, func(s *session) error {
		set, word := s.cluster.Uncordon, "gets new replicas again"
		if cordon {
			set, word = s.cluster.Cordon, "gets no new replicas"
		}
		if err := set(s.ctx, id); err != nil {
			return err
		}
		return printResult(c, cordonResult{id, cordon}, "broker %d %s", id, word)
	})
}
