package kafkaimage

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
)

// FormatFile is the name of the file with a [Format], as JSON. It is in the data directory, since the
// container that formats a volume may not be the one that runs the node.
const FormatFile = "kafka-storage.json"

// Format is what a script has told the stand-in for 'kafka-storage format'.
type Format struct {
	ClusterID string `json:"cluster_id"`
	Users     []User `json:"users,omitempty"` // the node removes them once it is in a cluster

	// At most one of these says how a dynamic quorum begins.
	InitialControllers string `json:"initial_controllers,omitempty"`
	IsStandalone       bool   `json:"standalone,omitempty"`
	OnlyJoins          bool   `json:"only_joins,omitempty"`
}

// DataDirectory returns the data directory of a container. Unlike [Translate], it does not need what
// only a [Format] would tell.
func DataDirectory(c Container) (string, error) {
	t, err := newTranslation(c)
	if err == nil {
		err = runSteps(t.readValueFiles, t.collectSettings, t.chooseDirectories)
	}
	return t.node.Settings["data.dir"], err
}

// readFormat adds what the data directory was formatted with.
func (t *translation) readFormat() error {
	name := path.Join(t.node.Settings["data.dir"], FormatFile)
	content, exists, err := t.ReadFile(name)
	if exists {
		err = json.Unmarshal(content, &t.format)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w. Run the container as the user that ran 'kafka-storage format', or remove the file and run that again", name, err)
	}
	// Scripts often format with a random id although a variable has one, which is the same for all nodes.
	t.node.ClusterID = cmp.Or(t.node.ClusterID, t.format.ClusterID)
	t.node.Users = append(t.node.Users, t.format.Users...)
	return nil
}
