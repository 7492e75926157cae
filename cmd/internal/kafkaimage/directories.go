package kafkaimage

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

const (
	imageDataDir     = "/data" // kraftgo's image sets data.dir to this, for its other commands
	confluentDataDir = "/var/lib/kafka/data"
	bitnamiDataDir   = "/bitnami/kafka/data"
	apacheDataDir    = "/tmp/kafka-logs"
)

// isOnVolume reports whether a directory outlives the container.
func (t *translation) isOnVolume(dir string) bool {
	return slices.ContainsFunc(t.Mounts, func(mount string) bool { return mount != "/" && strings.HasPrefix(dir+"/", mount+"/") })
}

// defaultDataDir returns where the image would put its data without a setting. The variables of
// Apache's image and of Confluent's look the same, so the volume decides.
func (t *translation) defaultDataDir() string {
	dirs := []string{confluentDataDir, bitnamiDataDir, apacheDataDir}
	if t.isBitnami {
		dirs[0], dirs[1] = dirs[1], dirs[0]
	}
	return dirs[max(0, slices.IndexFunc(dirs, t.isOnVolume))]
}

// chooseDirectories makes the first of Kafka's log directories the data directory.
func (t *translation) chooseDirectories() error {
	s := t.node.Settings
	if t.isBitnami { // that image always sets log.dirs
		t.ignore("log.dir")
	}
	dirs := config.SplitList(cmp.Or(t.take("log.dirs"), t.take("log.dir")))
	if s["data.dir"] != "" {
		dirs = slices.Insert(dirs, 0, s["data.dir"])
	}
	if len(dirs) == 0 {
		dirs = []string{t.defaultDataDir()}
	}
	for i := range dirs {
		if dirs[i] = path.Clean(dirs[i]); !path.IsAbs(dirs[i]) {
			dirs[i] = path.Join(t.Directory, dirs[i])
		}
		_, exists, err := t.ReadFile(dirs[i] + "/meta.properties")
		if exists {
			return fmt.Errorf("%s has the data of Apache Kafka, which kraftgo cannot use, and leaves as it is. Give this container an empty volume. "+
				"A mirror brings the records and offsets over while Kafka runs: see 'kraftgo manual kafka-migration'", dirs[i])
		}
		if err != nil {
			return fmt.Errorf("look for data of Apache Kafka: %w. Run the container as the owner of %s (user: in a Compose file)", err, dirs[i])
		}
	}
	s["data.dir"] = dirs[0]
	t.setDefault("log.dirs", strings.Join(slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return dir == dirs[0] }), ","))
	if t.node.IsOnVolume = t.isOnVolume(dirs[0]); !t.node.IsOnVolume {
		t.node.Warnings = append(t.node.Warnings, "the data directory "+dirs[0]+" is on no volume, and is removed with the container")
	}
	return nil
}
