//go:build linux || darwin

package servecmd

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/bucketcmd"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// restoreFlags returns the flags with which a node that founds a cluster restores it.
func restoreFlags() []cli.Flag {
	return append(bucketcmd.PointFlags(),
		&cli.StringFlag{Name: "restore", Usage: "create the cluster from a restore point of the backup at `ADDRESS`; the backup is only read (cluster.restore.url)"},
		&cli.BoolFlag{Name: "take-over", Usage: "continue that backup, which stops the original cluster's backup, and leave tiered records in the bucket (cluster.restore.take.over)"},
		cmdline.RepeatedFlag("topics", "restore the records of only these `TOPICS`, such as 'orders,pay*' (cluster.restore.topics)"),
		cmdline.RepeatedFlag("exclude-topics", "restore these `TOPICS` without their records (cluster.restore.exclude.topics)"),
		&cli.BoolFlag{Name: "skip-damage", Usage: "skip records that the backup has lost, and list them (cluster.restore.skip.damage)"},
		&cli.StringFlag{Name: "nodes", Usage: "spread the restored replicas over `N` nodes, and wait until these have joined; by default 1, or --expect (cluster.restore.nodes)"})
}

// addRestoreSettings checks the addresses of buckets, and completes the settings of a restore.
func addRestoreSettings(c *cli.Context, settings map[string]string) error {
	for _, name := range []string{config.BucketURL, config.RestoreURL, config.ReplicationBucketURL} {
		if store.HasLogin(settings[name]) {
			return fmt.Errorf("%s has a login, which clients could read: give it in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in the variables of your cloud ('kraftgo manual backup')", name)
		}
	}
	if settings[config.RestoreURL] == "" {
		for _, flag := range []string{"take-over", "topics", "exclude-topics", "skip-damage"} {
			if c.IsSet(flag) {
				return fmt.Errorf("--%s is for a restore: give --restore with the address of the backup", flag)
			}
		}
		if c.IsSet("at") || c.IsSet("point") || c.IsSet("nodes") {
			return errors.New("--at, --point and --nodes are for a restore: give --restore with the address of the backup")
		}
		return nil
	}
	if settings[config.RestoreNodes] == "" && c.Int("expect") > 0 {
		settings[config.RestoreNodes] = strconv.Itoa(c.Int("expect"))
	}
	for flag, setting := range map[string]string{"topics": config.RestoreTopics, "exclude-topics": config.RestoreExcludeTopics} {
		if !c.IsSet(flag) {
			continue
		}
		settings[setting] = strings.Join(cmdline.RepeatedValues(c, flag), ",")
		if strings.Trim(settings[setting], ", ") == "" {
			return fmt.Errorf("--%s is empty: want names of topics, with commas between them", flag)
		}
	}
	if c.IsSet("skip-damage") {
		settings[config.RestoreSkipDamage] = strconv.FormatBool(c.Bool("skip-damage"))
	}
	if c.Bool("take-over") {
		settings[config.RestoreTakeOver], settings[config.BucketURL] = "true", cmp.Or(settings[config.BucketURL], settings[config.RestoreURL])
	}
	at, err := bucketcmd.ReadPointTime(c)
	if !at.IsZero() {
		settings[config.RestoreTime] = at.Format(time.RFC3339Nano)
	}
	return err
}
