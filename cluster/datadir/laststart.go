package datadir

import (
	"fmt"
	"path/filepath"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// lastStartName is the name of the file with a [LastStart].
const lastStartName = "laststart.json"

// LastStart has what protected the node's records and clients at its last start. It has no secret.
type LastStart struct {
	Settings map[string]string `json:"settings"` // the protective settings that were in force
	// IsSecure is true if the cluster was founded with ACLs that are enforced.
	IsSecure  bool           `json:"secure,omitempty"`
	Listeners []LastListener `json:"listeners"` // for clients, in their order
	Flags     string         `json:"flags"`     // from where the last start that succeeded had its settings
	Bucket    LastBucket     `json:"bucket,omitzero"`
}

// LastBucket is where a node has had its backup. Paths are absolute.
type LastBucket struct {
	Address string `json:"address"`
	KeyFile string `json:"keyFile,omitempty"`
}

// LastListener is a listener of a [LastStart].
type LastListener struct {
	Name     string `json:"name"`
	Protocol string `json:"protocol"`
	Port     string `json:"port"`
}

// LastStart reads what [Dir.KeepStart] has written. The result is empty if there is no such file.
func (d *Dir) LastStart() (s LastStart, err error) {
	name := filepath.Join(d.Path, lastStartName)
	b, err := readFile(name)
	if err == nil && b != nil {
		err = format.ParseJSON(b, &s)
	}
	if err != nil {
		return s, fmt.Errorf("read the settings of the last start in %s: %w. Remove the file, and start the node with all its settings", name, err)
	}
	return s, nil
}

// KeepStart writes s into the directory, and makes it durable.
func (d *Dir) KeepStart(s LastStart) error {
	b, err := format.EncodeJSON(s)
	if err == nil {
		err = vfs.WritePrivateFile(filepath.Join(d.Path, lastStartName), b)
	}
	if err != nil {
		return fmt.Errorf("keep the settings of this start: %w", err)
	}
	return nil
}
