//go:build linux || darwin

package servecmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// This file has the node's part in the stand-ins for Kafka's start scripts and for 'kafka-storage format'.

// scriptFlag makes 'kraftgo container' take the arguments of kafka-server-start.
const scriptFlag = "as-kafka-server-start"

// kafkaReadyLines are the lines of Kafka's log for which Testcontainers and scripts wait.
const kafkaReadyLines = `[BrokerLifecycleManager id=%[1]d] Transitioning from RECOVERY to RUNNING.
[KafkaRaftServer nodeId=%[1]d] Kafka Server started (kafka.server.KafkaRaftServer)
`

// readStartScript returns the arguments of kafka-server-start, or nil without scriptFlag.
func readStartScript(c *cli.Context) (*kafkaimage.Script, error) {
	if !c.Bool(scriptFlag) {
		return nil, cmdline.CheckNoArguments(c)
	}
	usage := errors.New("want kafka-server-start [-daemon] FILE [--override NAME=VALUE]... [--replace]; for anything else, use 'kraftgo container'")
	script := &kafkaimage.Script{File: c.Args().First(), Overrides: map[string]string{}}
	if script.File == "" || strings.HasPrefix(script.File, "-") {
		return nil, usage
	}
	for words := c.Args().Tail(); len(words) > 0; words = words[1:] {
		if words[0] == "--replace" {
			if err := c.Set("replace", "true"); err != nil {
				return nil, err
			}
			continue
		}
		pair, isOverride := strings.CutPrefix(words[0], "--override=")
		if words[0] == "--override" && len(words) > 1 {
			words = words[1:]
			pair, isOverride = words[0], true
		}
		name, value, hasValue := strings.Cut(pair, "=")
		if !isOverride || !hasValue {
			return nil, usage
		}
		script.Overrides[name] = value
	}
	return script, nil
}

// FormatDirectory leaves a format for the node that this container and a file of settings describe.
// It changes nothing in a directory that has a format or a node.
func FormatDirectory(c *cli.Context, settingsFile string, format kafkaimage.Format) (dir string, isNew bool, err error) {
	container, err := describeContainer(environ.Of(c).Variables)
	if err != nil {
		return "", false, err
	}
	container.Script = &kafkaimage.Script{File: settingsFile}
	if dir, err = kafkaimage.DataDirectory(container); err != nil {
		return "", false, err
	}
	if _, exists, err := readIfThere(filepath.Join(dir, kafkaimage.FormatFile)); exists || err != nil {
		return dir, false, err
	}
	if holdsNode, err := datadir.HoldsNode(dir); holdsNode || err != nil {
		return dir, false, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return dir, false, err
	}
	return dir, true, writeFormat(dir, format)
}

func writeFormat(dir string, format kafkaimage.Format) error {
	text, err := json.Marshal(format)
	if err != nil {
		return err
	}
	return vfs.WritePrivateFile(filepath.Join(dir, kafkaimage.FormatFile), append(text, '\n'))
}

// forgetFirstUsers removes the passwords from the format of a node that is in a cluster. The rest
// stays, since the secret of the nodes follows from the id of the cluster.
func forgetFirstUsers(dir string) error {
	var format kafkaimage.Format
	content, exists, err := readIfThere(filepath.Join(dir, kafkaimage.FormatFile))
	if exists {
		err = json.Unmarshal(content, &format)
	}
	if err == nil && format.Users != nil {
		format.Users = nil
		err = writeFormat(dir, format)
	}
	if err != nil {
		return fmt.Errorf("remove the passwords from %s: %w", kafkaimage.FormatFile, err)
	}
	return nil
}
