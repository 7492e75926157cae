//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
)

// readingJobs are the commands, and the pages of the console, that read a cluster. In a command, TOPICS stands
// for the names of all topics, FILE for an export of the cluster, SCHEMA for a file with a schema, and BUNDLE for a new file.
//
// Left out are those that read no cluster, and those that need a mirror, a bucket or Kafka Connect to show more than
// that there is none.
var readingJobs = []string{
	"topic list", "topic list --details", "topic describe orders", "topic describe orders --details", "topic describe TOPICS", "topic describe TOPICS --details",
	"group list", "group list --lag", "group describe group-1 --lag", "group describe --all", "group describe --all --lag", "group export group-1", "group skip group-1 orders:0",
	"config get topic orders", "config get broker 1", "schema list", "schema show topic-1-value", "client list", "txn list", "txn hanging", "user list", "quota list",
	"export", "apply FILE --dry-run", "cluster info", "cluster quorum", "cluster health", "cluster check", "cluster balance status", "cluster upgrade status",
	"node list", "node describe 1", "reassign plan --spread", "reassign status", "mirror list", "consume orders --count 10 --from start",
	"topic analyze orders", "topic compare orders", "topic trim orders --until end", "group reset group-1 --all-topics --to end", "group dead-letters queue",
	"config diff broker 1 broker 2", "schema diff topic-0-value", "schema check SCHEMA --subject topic-0-value", "schema level", "schema mode", "schema ambiguous",
	"client describe bench", "txn describe bench", "acl list", "acl can user-1 read topic topic-1", "quota resolve --user user-1", "cluster members", "cluster bundle --out BUNDLE",
	"mirror status", "metrics scrape",
	"/", "/topics", "/topics/orders", "/topics/topic-1", "/topics/orders/records", "/groups", "/group?name=group-1", "/schemas", "/subject?name=topic-1-value",
	"/clients", "/brokers", "/broker?id=1", "/security", "/transactions", "/mirrors", "/backup",
	"/topics/orders/record?partition=0&offset=1", "/topics/orders/download?partition=0&offset=1", "/topics/orders/export", "/topics/orders/analysis",
	"/schema?id=1", "/subject/diff?name=topic-0-value", "/subject/check?name=topic-0-value", "/dead-letters?group=queue", "/client?id=bench",
}

const (
	// readingLimit ends a job that is too slow to wait for.
	readingLimit = time.Minute
	// metadataPause lets the console's cached metadata expire, as it does between two views of a person.
	metadataPause = 150 * time.Millisecond
)

// readingCommand times each reading command and each page of 'kraftgo console' against three nodes with more and
// more topics, groups and subjects, near and from afar. It counts their requests, and the bytes of the responses.
func readingCommand(args []string) error {
	flags := flag.NewFlagSet("reading", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	sizes := flags.String("sizes", "500,5000", "the numbers of topics, groups and subjects, in ascending order")
	roundTrip := flags.Duration("rtt", 30*time.Millisecond, "the round trip time from afar")
	only := flags.String("only", "", "run only the jobs that match this regular expression")
	runs := flags.Int("runs", 3, "how often each job runs at each distance; the table has the run with the median time")
	if err := flags.Parse(args); err != nil {
		return err
	}
	chosen, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	if _, err := os.Stat(*binary); err != nil {
		return fmt.Errorf("-kraftgo: %w", err)
	}
	c, err := startReadCluster(*binary)
	if err != nil {
		return err
	}
	defer c.stop()
	fmt.Printf("| job | topics and groups | requests | responses | near | %s away |\n|---|---|---|---|---|---|\n", *roundTrip)
	for text := range strings.SplitSeq(*sizes, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < 2 {
			return fmt.Errorf("-sizes: %q is not a number from 2", text)
		}
		if err := c.grow(size); err != nil {
			return fmt.Errorf("create %d topics and groups: %w", size, err)
		}
		for _, job := range readingJobs {
			if !chosen.MatchString(job) {
				continue
			}
			near, far := c.measure(job, 0, max(*runs, 1)), c.measure(job, *roundTrip, max(*runs, 1))
			fmt.Printf("| `%s` | %d | %d | %.2f MB | %s | %s |\n", job, size, far.requests, float64(far.bytes)/1e6, near, far)
			if err := errors.Join(near.err, far.err); err != nil {
				fmt.Fprintf(os.Stderr, "%s: %.500s\n", job, err)
			}
		}
	}
	return nil
}

// reading is the result of one run of a job.
type reading struct {
	took            time.Duration
	requests, bytes int64
	err             error
}

func (r reading) String() string {
	if r.err != nil {
		return fmt.Sprintf("fails after %.2f s", r.took.Seconds())
	}
	return fmt.Sprintf("%.2f s", r.took.Seconds())
}

// measure returns the run with the median time, or the first one that fails.
func (c *readCluster) measure(job string, roundTrip time.Duration, runs int) reading {
	c.link.roundTrip.Store(int64(roundTrip))
	defer c.link.roundTrip.Store(0)
	run := func(ctx context.Context) error { return c.runCommand(ctx, job, io.Discard) }
	if strings.HasPrefix(job, "/") {
		// Each page gets a new console, since a session goes on to sample what it has shown.
		b, err := c.openConsole()
		if err != nil {
			return reading{err: err}
		}
		defer b.close()
		run = func(ctx context.Context) error { return b.view(ctx, job) }
	}
	var results []reading
	for range runs {
		time.Sleep(metadataPause)
		ctx, cancel := context.WithTimeout(context.Background(), readingLimit)
		requests, received, begin := c.link.requests.Load(), c.link.responseBytes.Load(), time.Now()
		err := run(ctx)
		r := reading{time.Since(begin), c.link.requests.Load() - requests, c.link.responseBytes.Load() - received, err}
		cancel()
		if results = append(results, r); err != nil {
			return r
		}
	}
	slices.SortFunc(results, func(a, b reading) int { return int(a.took - b.took) })
	return results[len(results)/2]
}

func (c *readCluster) runCommand(ctx context.Context, job string, out io.Writer) error {
	var args []string
	for _, word := range strings.Fields(job) {
		switch word {
		case "TOPICS":
			args = append(args, numbered("topic-", 0, c.size)...)
		case "FILE":
			args = append(args, c.exportFile())
		case "SCHEMA":
			args = append(args, c.schemaFile())
		case "BUNDLE":
			args = append(args, filepath.Join(c.dir, fmt.Sprint("bundle-", time.Now().UnixNano())))
		default:
			args = append(args, word)
		}
	}
	var log bytes.Buffer
	cmd := exec.CommandContext(ctx, c.binary, append(args, "-b", c.address)...)
	cmd.Stdout, cmd.Stderr = out, &log
	err := cmd.Run()
	// The checks of a cluster end with 1 if they have a finding, such as that all nodes share one machine.
	if exit, ok := errors.AsType[*exec.ExitError](err); err == nil || ok && exit.ExitCode() == 1 && job == "cluster check" {
		return nil
	}
	return fmt.Errorf("%w: %s", err, bytes.TrimSpace(log.Bytes()))
}

// browser has a session of 'kraftgo console', which is as far from the cluster as the commands are.
type browser struct {
	console *launch.Process
	client  *http.Client
	base    string // the URL below which the session's pages are
}

func (c *readCluster) openConsole() (*browser, error) {
	console, err := launch.Start(exec.Command(c.binary, "console", "-b", c.address))
	if err != nil {
		return nil, err
	}
	jar, _ := cookiejar.New(nil) // returns no error
	b := &browser{console: console, client: &http.Client{Jar: jar, Transport: &http.Transport{}}}
	if err := b.logIn(); err != nil {
		b.close()
		return nil, err
	}
	return b, nil
}

// logIn follows the console's link up to the overview, without loading that.
func (b *browser) logIn() error {
	link, err := b.console.ReadLine(readingLimit)
	if err != nil {
		return err
	}
	b.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, err := b.client.Get(strings.TrimSpace(link))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	overview, err := response.Location()
	if err != nil {
		return fmt.Errorf("the link of the console has the status %s: %w", response.Status, err)
	}
	b.base = strings.TrimSuffix(overview.String(), "/")
	return nil
}

// partFailure matches the error of a part of a page, and the note about a broker that was too slow.
var partFailure = regexp.MustCompile(`role="alert">[^<]*|[^>]*did not answer in time`)

// view loads a page with all its parts.
func (b *browser) view(ctx context.Context, path string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, b.base+path, nil)
	if err != nil {
		return err
	}
	response, err := b.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if failure := partFailure.Find(page); err == nil && (failure != nil || response.StatusCode != http.StatusOK) {
		return fmt.Errorf("status %s: %s", response.Status, failure)
	}
	return err
}

func (b *browser) close() {
	b.client.CloseIdleConnections()
	_ = b.console.Kill() // it has nothing to save
}
