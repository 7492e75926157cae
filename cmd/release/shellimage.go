package main

import (
	"path"
	"strings"

	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
)

// shellUser is the user of the image with a shell. Apache's and Confluent's images have the same one, so
// the files that are mounted for them can be read.
const shellUser = 1000

// startScripts has the paths in the image for the files in files/shell. They belong to its user, since
// Testcontainers and many Compose files edit them.
var startScripts = map[string]string{
	"run":    "etc/kafka/docker/run etc/confluent/docker/run",
	"launch": "etc/kafka/docker/launch etc/confluent/docker/launch opt/bitnami/scripts/kafka/run.sh run.sh",
	"step": `etc/kafka/docker/bash-config etc/kafka/docker/configureDefaults etc/kafka/docker/configure etc/kafka/docker/ensure
		etc/confluent/docker/bash-config etc/confluent/docker/configure etc/confluent/docker/ensure opt/bitnami/scripts/kafka/setup.sh`,
	"entrypoint": "__cacert_entrypoint.sh opt/bitnami/scripts/kafka/entrypoint.sh entrypoint.sh",
}

// shellFolders are those in which scripts for Kafka's images write.
const shellFolders = `etc/kafka/ etc/kafka/docker/ etc/kafka/secrets/ etc/confluent/docker/ home/appuser/ mnt/shared/config/
	opt/kafka/ opt/kafka/config/ opt/bitnami/kafka/ opt/bitnami/kafka/config/`

// shellEntries returns what the image with a shell has beside its base and the program.
func shellEntries() []entry {
	entries := []entry{{name: "etc/kafka/kafka.properties", mode: 0o644, owner: shellUser, content: packagedFile("shell/kafka.properties")}}
	for _, folder := range containerFolders {
		if folder.owner == containerUser {
			folder.owner, folder.mode = shellUser, folder.mode|0o055 // other users must reach the files that are mounted there
			entries = append(entries, folder)
		}
	}
	for _, name := range strings.Fields(shellFolders) {
		entries = append(entries, entry{name: name, mode: 0o755, owner: shellUser})
	}
	for script, names := range startScripts {
		for _, name := range strings.Fields(names) {
			entries = append(entries, entry{name: name, mode: 0o755, owner: shellUser, content: packagedFile("shell/" + script)})
		}
	}
	for tool := range kafkaimage.Tools {
		entries = append(entries, toolEntries(tool, "tool")...)
	}
	return append(entries, toolEntries("kafka-server-start", "server-start")...)
}

// toolEntries returns a script at the paths that a tool has in the three images.
func toolEntries(tool, script string) []entry {
	content := packagedFile("shell/" + script)
	entries := []entry{{name: "usr/bin/" + tool, mode: 0o755, content: content}}
	for _, dir := range []string{"usr/bin", "opt/kafka/bin", "opt/bitnami/kafka/bin"} {
		entries = append(entries, entry{name: path.Join(dir, tool+".sh"), mode: 0o755, content: content})
	}
	return entries
}

// addShellImage adds the recipe of the image with a shell.
func (r *release) addShellImage() error {
	archive, err := tarball("", shellEntries(), r.time)
	if err != nil {
		return err
	}
	if err := r.write("shell.tar", archive, 0o644); err != nil {
		return err
	}
	return r.write("Containerfile.shell", packagedFile("Containerfile.shell"), 0o644)
}
