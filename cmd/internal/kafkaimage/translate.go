package kafkaimage

import (
	"maps"
	"slices"
)

// Container is what a node finds in its container.
type Container struct {
	Variables []string          // the environment, as NAME=VALUE
	Own       map[string]string // the settings from kraftgo's own variables, which win over all others
	Hostname  string
	Directory string   // the working directory
	Mounts    []string // the paths at which file systems are mounted
	// SettingsFile takes the place of a server.properties that is mounted for those images; "": none.
	SettingsFile string
	Script       *Script // nil: no stand-in for Kafka's start scripts runs the node
	// ReadFile returns the content of a file. If there is no such file, it returns false and no error.
	ReadFile func(name string) (content []byte, exists bool, err error)
}

// Script has the arguments of a start script. They win over the variables of Kafka's images, as they do there.
type Script struct {
	File      string            // with settings; "": none
	Overrides map[string]string // win over File
}

// Node is the node that a container describes.
type Node struct {
	Settings  map[string]string // with data.dir, and the seeds and listeners for other nodes
	Founders  int               // how many nodes found the cluster, this one included; 0: it only joins
	ClusterID string            // "": any
	Users     []User            // with which a new cluster begins
	OwnNames  []string          // of a sole voter, which has no seed to choose among its networks by
	// IsOnVolume is false if the data directory is removed with the container.
	IsOnVolume bool
	// SecretSource says from what [Node.Secret] is derived; "": the node needs none, or is given one.
	SecretSource string
	Ignored      []string // the variables and settings without effect, sorted
	Warnings     []string

	secretMaterial string
}

// User is a user with a stored password.
type User struct{ Name, Password, Mechanism string }

// translation is the state of one call of Translate. Each step removes what it has used from
// variables and from the node's settings.
type translation struct {
	Container
	node      Node
	variables map[string]string // those that are not empty, by name
	origins   map[string]string // the variable or file from which a setting is, by its name
	isBitnami bool
	format    Format
	listeners []listener // for clients and controllers
}

// derivedOrigin is the origin of a login that the translation has made.
const derivedOrigin = "the login of a listener"

// Translate returns the node that a container describes. It returns nil and no error if the container
// has no setting with an effect, no volume for the data, and no start script.
func Translate(c Container) (*Node, error) {
	t, err := newTranslation(c)
	if err != nil {
		return nil, err
	}
	isBare, protection := t.isBare(), t.findProtection()
	if isBare && c.Script == nil && t.asksForNothing() {
		return nil, nil
	}
	err = runSteps(t.readValueFiles, t.collectSettings, t.readClusterID, t.chooseDirectories, t.readFormat, t.readListeners,
		t.translateKeys, t.translateLogins, t.findPeers, t.dropControllerListeners, t.checkRemainder)
	if err != nil {
		return nil, err
	}
	if isBare {
		if err := t.finishBareNode(protection); err != nil {
			return nil, err
		}
	}
	t.node.Ignored = slices.Compact(slices.Sorted(slices.Values(append(t.node.Ignored, slices.Collect(maps.Keys(t.variables))...))))
	return &t.node, nil
}

// newTranslation reads the variables and the files with settings.
func newTranslation(c Container) (*translation, error) {
	t := &translation{Container: c, node: Node{Settings: map[string]string{}}, origins: map[string]string{}}
	t.readVariables()
	return t, runSteps(t.readSettingsFile, t.readScriptSettings)
}

func runSteps(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// take returns the value of a setting that only the translation needs, and removes the setting.
func (t *translation) take(setting string) string {
	value := t.node.Settings[setting]
	delete(t.node.Settings, setting)
	return value
}

// takeVariable returns the value of a variable that is no setting, and notes that it is used.
func (t *translation) takeVariable(name string) string {
	value := t.variables[name]
	delete(t.variables, name)
	return value
}

// setDefault sets a setting, unless it has a value or value is empty.
func (t *translation) setDefault(setting, value string) {
	if t.node.Settings[setting] == "" && value != "" {
		t.node.Settings[setting] = value
	}
}

// origin returns the name by which the user has given a setting.
func (t *translation) origin(setting string) string {
	if name := t.origins[setting]; name != "" {
		return name
	}
	return setting
}
