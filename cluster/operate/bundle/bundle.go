package bundle

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/check"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// Options say what [Collect] collects.
type Options struct {
	ProgramVersion string   // the version of the program that makes the bundle
	Logs           []string // files of which the last part is taken
	// Secrets are removed from all texts in the bundle. The list has mainly the secrets with which
	// the client logs in. From texts that can have any content, such as logs, all that looks like a
	// secret is removed too.
	Secrets   []string
	Admin     AdminLogin
	ClientErr error // why there is no client; nil: there is one
}

// Bundle has the files that [Collect] has collected, with their contents.
type Bundle struct {
	Cluster string // the id of the cluster; "": no broker answered
	Made    time.Time
	Files   []string
	Missing []string // what could not be collected, and why

	mu       sync.Mutex // guards all fields while the nodes are asked
	contents map[string][]byte
	redactor redactor
}

const (
	// maxLogBytes is how much of the end of a log file is taken.
	maxLogBytes = 5 << 20
	// stepTimeout bounds each step of a bundle, except [check.Run], which bounds its requests
	// itself.
	stepTimeout = 30 * time.Second
)

// Collect collects what helps to find the cause of a fault: versions, health, settings,
// metadata, metrics and profiles of the nodes, and the end of log files. It leaves out secrets, and
// requests no records. What cannot be collected is listed in the bundle, with the reason. The
// client may be nil if no broker answers.
func Collect(ctx context.Context, c *operate.Client, o Options) *Bundle {
	b := &Bundle{Made: time.Now().UTC(), contents: map[string][]byte{}, redactor: newRedactor(o.Secrets)}
	for _, name := range o.Logs {
		b.addLog(name)
	}
	b.addJSON("machine.json", struct {
		Program, System string
		Time            time.Time
		Host            measure.Process
	}{o.ProgramVersion, systemVersion(), b.Made, measure.ReadProcess()}, nil)
	if c == nil {
		b.noteMissing("everything about the cluster", o.ClientErr)
	} else {
		collectCluster(ctx, c, b, o)
	}
	b.addReadme(o)
	return b
}

// systemVersion returns the version of the operating system's kernel.
func systemVersion() string {
	text, err := platform.ReadProc("version")
	if err != nil {
		return runtime.GOOS + ", version not known"
	}
	return strings.TrimSpace(string(text))
}

// noteMissing notes that something is not in the bundle.
func (b *Bundle) noteMissing(what string, why error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.Missing = append(b.Missing, string(b.redactor.clean(fmt.Appendf(nil, "%s: %v", what, why))))
}

// addText adds a text that can have any content. It removes the known secrets, and all that looks
// like a secret.
func (b *Bundle) addText(name string, text []byte) { b.addBinary(name, b.redactor.clean(text)) }

func (b *Bundle) addMetrics(name string, text []byte) {
	b.addBinary(name, b.redactor.cleanMetrics(text))
}

// addData adds a text that is made of names and numbers. It removes the known secrets, but not all
// that looks like a secret, since names can look like one: partition 0 of a topic called token is
// written as token:0.
func (b *Bundle) addData(name string, text []byte) { b.addBinary(name, b.redactor.removeKnown(text)) }

func (b *Bundle) addBinary(name string, content []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.contents[name] = content
	b.Files = append(b.Files, name)
}

// addJSON adds data, or notes why it is missing.
func (b *Bundle) addJSON(name string, data any, err error) {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	if err == nil {
		err = e.Encode(data)
	}
	if err != nil {
		b.noteMissing(name, err)
		return
	}
	b.addData(name, text.Bytes())
}

// addLog adds the end of a log file, from the beginning of a line.
func (b *Bundle) addLog(name string) {
	text, err := readEnd(name, maxLogBytes)
	if err != nil {
		b.noteMissing("log file "+name, err)
		return
	}
	to := "logs/" + filepath.Base(name)
	for i := 2; b.contents[to] != nil; i++ { // logs of several nodes may have the same name
		to = fmt.Sprintf("logs/%d-%s", i, filepath.Base(name))
	}
	b.addText(to, text)
}

func readEnd(name string, most int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, errors.New("it is not a regular file")
	}
	skip := max(0, info.Size()-most)
	text, err := io.ReadAll(io.NewSectionReader(f, skip, most))
	if err == nil && skip > 0 {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	return text, err
}

// collectCluster adds what the brokers answer, and what their admin listeners have.
func collectCluster(ctx context.Context, c *operate.Client, b *Bundle, o Options) {
	step := func(collect func(context.Context)) {
		ctx, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()
		collect(ctx)
	}
	var s operate.Survey
	step(func(ctx context.Context) {
		summary, err := c.Summary(ctx)
		b.Cluster = summary.Cluster
		b.addJSON("cluster.json", summary, err)
	})
	step(func(ctx context.Context) {
		var err error
		if s, err = c.Survey(ctx); err == nil {
			c.FindVersions(ctx, s.Brokers)
		}
		b.addJSON("brokers.json", struct {
			Brokers  []*operate.Broker
			Quorum   operate.Quorum
			Features operate.Features
		}{s.Brokers, s.Quorum, s.Features}, err)
		if err == nil {
			b.addData("partitions.txt", formatPartitionTable(s.Topics))
		}
	})
	step(func(ctx context.Context) {
		health, err := health.Get(ctx, c)
		b.addJSON("health.json", health, err)
	})
	step(func(ctx context.Context) {
		type directory struct {
			operate.LogDir
			Err string // in place of the error, which has no form as JSON; "": the directory works
		}
		list := []directory{}
		for _, d := range c.LogDirsOf(ctx, s.Brokers) {
			text := ""
			if d.Err != nil {
				text = d.Err.Error()
			}
			list = append(list, directory{d, text})
		}
		b.addJSON("log-directories.json", list, nil)
	})
	topics := make([]string, 0, len(s.Topics))
	for name := range s.Topics {
		topics = append(topics, name)
	}
	step(func(ctx context.Context) {
		settings := c.SettingsOfTopics(ctx, topics, nil)
		for name := range settings {
			settings[name] = b.redactor.cleanSettings(settings[name])
		}
		b.addJSON("settings/topics.json", settings, nil)
	})
	found, err := check.Run(ctx, c, nil, func(int32) {})
	b.addJSON("check.json", found, err)
	collectNodes(ctx, c, b, s.Brokers, o.Admin)
}

// formatPartitionTable returns a line for each partition.
func formatPartitionTable(topics kadm.TopicDetails) []byte {
	var out bytes.Buffer
	w := tabwriter.NewWriter(&out, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "PARTITION\tLEADER\tEPOCH\tREPLICAS\tIN SYNC\tOFFLINE")
	for _, t := range topics.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			fmt.Fprintf(w, "%s:%d\t%d\t%d\t%s\t%s\t%s\n", t.Topic, p.Partition, p.Leader, p.LeaderEpoch, operate.FormatIDs(p.Replicas), operate.FormatIDs(p.ISR), operate.FormatIDs(p.OfflineReplicas))
		}
	}
	_ = w.Flush() // a buffer takes everything
	return out.Bytes()
}

// collectNodes adds the settings of each broker, and what its admin listener has.
func collectNodes(ctx context.Context, c *operate.Client, b *Bundle, brokers []*operate.Broker, login AdminLogin) {
	var nodes sync.WaitGroup
	for _, broker := range brokers {
		name := fmt.Sprintf("broker %d", broker.ID)
		if !broker.IsAlive() || broker.Unreachable {
			b.noteMissing("settings, metrics and profiles of "+name, cmp.Or(errorOf(broker.UnreachableWhy), errors.New("it is fenced")))
			continue
		}
		nodes.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, stepTimeout)
			defer cancel()
			settings, err := c.DescribeBroker(ctx, broker.ID, nil)
			b.addJSON(fmt.Sprintf("settings/broker-%d.json", broker.ID), b.redactor.cleanSettings(settings), err)
			if err == nil {
				login.collect(ctx, b, broker, settings)
			}
		})
	}
	nodes.Wait()
}

// errorOf returns an error with a text; nil if the text is empty.
func errorOf(text string) error {
	if text == "" {
		return nil
	}
	return errors.New(text)
}

// addReadme adds the list of what is in the bundle, and of what is missing.
func (b *Bundle) addReadme(o Options) {
	slices.Sort(b.Files)
	slices.Sort(b.Missing)
	var text strings.Builder
	fmt.Fprintf(&text, "Bundle of the cluster %s, made at %s by kraftgo %s.\n\n", cmp.Or(b.Cluster, "(no broker answered)"), b.Made.Format(time.RFC3339), o.ProgramVersion)
	text.WriteString("Passwords, keys and tokens were left out, and no records were read. The bundle has the names of topics, hosts,\n" +
		"directories and racks, and what metrics and logs name: groups, users, clients and their addresses.\n\nFiles:\n")
	for _, name := range b.Files {
		fmt.Fprintf(&text, "  %s%s\n", name, describeFile(name))
	}
	text.WriteString("\nMissing:\n")
	for _, m := range b.Missing {
		fmt.Fprintf(&text, "  %s\n", m)
	}
	if len(b.Missing) == 0 {
		text.WriteString("  nothing\n")
	}
	b.contents["README.txt"] = []byte(text.String())
	b.Files = append([]string{"README.txt"}, b.Files...)
}

// describeFile returns a note about a file for the README: how to open it, or how much of a log
// file it has. Most files need none.
func describeFile(name string) string {
	switch {
	case strings.HasSuffix(name, ".pprof"):
		return "   (go tool pprof FILE)"
	case strings.HasPrefix(name, "logs/"):
		return fmt.Sprintf("   (at most the last %d MiB)", maxLogBytes>>20)
	}
	return ""
}

// Name returns the name for the bundle's file: it has the cluster and the time in it.
func (b *Bundle) Name() string {
	return fmt.Sprintf("kraftgo-bundle-%s-%s", cmp.Or(b.Cluster, "unknown"), b.Made.Format("20060102T150405Z"))
}

// WriteTo writes the bundle as a compressed tar archive. All files are below one directory, which
// has the bundle's name.
func (b *Bundle) WriteTo(w io.Writer) (int64, error) {
	count := &countingWriter{w: w}
	zip := gzip.NewWriter(count)
	archive := tar.NewWriter(zip)
	for _, name := range b.Files {
		content := b.contents[name]
		err := archive.WriteHeader(&tar.Header{Name: b.Name() + "/" + name, Mode: 0o600, Size: int64(len(content)), ModTime: b.Made})
		if err == nil {
			_, err = archive.Write(content)
		}
		if err != nil {
			return count.n, err
		}
	}
	err := errors.Join(archive.Close(), zip.Close())
	return count.n, err
}

// countingWriter counts the bytes that are written.
type countingWriter struct {
	w io.Writer
	n int64
}

// Write implements io.Writer.
func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += int64(n)
	return n, err
}
