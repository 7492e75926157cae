package main

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// dockerFolder returns the folder that 'just scenario docker' names in a variable.
func dockerFolder(t *testing.T, variable string) string {
	t.Helper()
	dir := os.Getenv(variable)
	if dir == "" {
		t.Skipf("skipped: 'just scenario docker' fills a folder, and names it in %s", variable)
	}
	return dir
}

// startDockerWithShell starts an engine that also has the image kraftgo-shell.
func startDockerWithShell(t *testing.T) *docker {
	t.Helper()
	base := dockerFolder(t, "KRAFTGO_SHELL_BASE")
	d := startDocker(t)
	d.must(t, base, "tar --create . | docker import - base")
	d.must(t, d.release, "docker build -t kraftgo-shell -t kraftgo-shell:8.0.0 -f Containerfile.shell --build-arg BASE=base --build-arg TARGETARCH="+runtime.GOARCH+" .")
	return d
}

// useTestcontainers returns the folder with Testcontainers, and lets programs use them on this engine.
func (d *docker) useTestcontainers(t *testing.T) (home string) {
	t.Helper()
	home = dockerFolder(t, "KRAFTGO_TESTCONTAINERS")
	// Testcontainers would pull images for its checks and for cleaning up.
	d.environment = append(d.environment, "TESTCONTAINERS_RYUK_DISABLED=true", "TESTCONTAINERS_CHECKS_DISABLE=true",
		"TESTCONTAINERS_HOST_OVERRIDE=localhost", "TESTCONTAINERS_CONNECTION_MODE=docker_host", "KRAFTGO_TESTCONTAINERS="+home)
	return home
}

// A file that calls Kafka's scripts runs with only the image changed. Its records and its user survive
// down and up, although it then formats with another id.
func TestDockerRunsKafkasScripts(t *testing.T) {
	d := startDockerWithShell(t)
	dir := d.newProject(t, "scripts")
	d.must(t, dir, "sed -i 's/image: kraftgo/&-shell/' compose.yaml")
	writeLogin(t, dir, "SCRAM-SHA-512", "for-the-shop")
	for want := 1; want <= 2; want++ {
		out := d.must(t, dir, "docker compose down --timeout 1; docker compose run --rm -T set-up")
		if got := len(regexp.MustCompile(`(?m)^order$`).FindAllString(out, -1)); got != want {
			t.Errorf("the set-up printed\n%s\nwant %d records", out, want)
		}
	}
	if out, err := d.run(dir, "docker compose exec confluent kafka-acls --list"); err == nil || !strings.Contains(out, "'kraftgo acl'") {
		t.Errorf("a tool without a stand-in gives %q, want an error with kraftgo's command", out)
	}
}

// Each Kafka module of Testcontainers starts the image with the line of the manual, and a client gets its record back.
func TestDockerRunsTheModulesOfTestcontainers(t *testing.T) {
	d, dir := startDockerWithShell(t), t.TempDir()
	home := quote(d.useTestcontainers(t))
	if err := os.CopyFS(dir, os.DirFS("testdata/testcontainers")); err != nil {
		t.Fatal(err)
	}
	d.must(t, dir, "kraftgo cert ca; kraftgo cert node localhost --pkcs12")
	for _, m := range []struct {
		language, source, command string
		containers                int
	}{
		{"Java", "Modules.java", `java -Duser.home="$HOME" -cp ` + home + `'/jars/*' Modules.java`, 3},
		{"Go", "go/main.go", home + "/module", 1},
		{"Python", "module.py", home + "/python/bin/python module.py", 1},
		{"Node", "module.mjs", home + "/conda/bin/node module.mjs", 2},
	} {
		t.Run(m.language, func(t *testing.T) {
			row := regexp.MustCompile(`(?m)^\| ` + m.language + " [^|]*\\| `(.*?)`").FindStringSubmatch(readText(t, "../kraftgo/manual/containers.md"))
			if row == nil || !strings.Contains(readText(t, filepath.Join(dir, m.source)), row[1]) {
				t.Errorf("the manual has %q, want a line of %s", row, m.source)
			}
			if out := d.must(t, dir, m.command); strings.Count(out, "read: first order") != m.containers {
				t.Errorf("the program printed\n%s\nwant its record %d times", out, m.containers)
			}
		})
	}
}
