package e2e

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// usage has what all nodes of an aloneCluster use together, by name. Single nodes do not level off,
// since replicas and offices move between them.
type usage map[string]float64

// allowedGrowth limits what the check of slopes leaves out: one step, and the files beside the partitions.
const allowedGrowth = 1.25

func (c *aloneCluster) measureUsage() usage {
	u := usage{}
	for _, p := range c.nodes {
		metrics := c.scrape(p)
		u["goroutines"] += c.numberAfter("go_goroutines", metrics)
		u["descriptors"] += c.numberAfter("process_open_fds", metrics)
		u["memory MB"] += c.numberAfter("RssAnon:", readText(c.t, fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))) * 1024 / 1e6
		// The walk passes over errors, since the node deletes files meanwhile.
		_ = filepath.WalkDir(p.dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return nil
			}
			if info, err := entry.Info(); err == nil {
				u["files"]++
				u["disk MB"] += float64(info.Size()) / 1e6
				if filepath.Dir(filepath.Dir(path)) == filepath.Join(p.dir, "logs") {
					u["partitions MB"] += float64(info.Size()) / 1e6
				}
			}
			return nil
		})
	}
	for object := range c.bucket.ListObjects(c.t.Context(), s3Bucket, minio.ListObjectsOptions{Recursive: true}) {
		if object.Err != nil {
			c.t.Fatal(object.Err)
		}
		u["objects"]++
		u["bucket MB"] += float64(object.Size) / 1e6
	}
	return u
}

// scrape returns the metrics of a node.
func (c *aloneCluster) scrape(p *process) string {
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: c.tlsConfig(), DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "https://"+p.adminAddr+"/metrics", nil)
	if err != nil {
		c.t.Fatal(err)
	}
	request.SetBasicAuth(c.admin.user, c.admin.password)
	response, err := client.Do(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return string(text)
}

// numberAfter returns the number in the line of a text that begins with a name.
func (c *aloneCluster) numberAfter(name, text string) float64 {
	match := regexp.MustCompile(`(?m)^` + name + `\s+(\S+)`).FindStringSubmatch(text)
	if match == nil {
		c.t.Fatalf("no line begins with %s in %.300q", name, text)
	}
	number, err := strconv.ParseFloat(match[1], 64)
	if err != nil {
		c.t.Fatal(err)
	}
	return number
}

func meanUsage(samples []usage) usage {
	mean := usage{}
	for _, sample := range samples {
		for name, value := range sample {
			mean[name] += value / float64(len(samples))
		}
	}
	return mean
}

// growthSince describes each figure that has grown by more than allowedGrowth.
func (u usage) growthSince(before usage) (growths []string) {
	for name, value := range u {
		if limit := before[name] * allowedGrowth; value > limit {
			growths = append(growths, fmt.Sprintf("%s: %.0f before the faults and %.0f after them, want at most %.0f", name, before[name], value, limit))
		}
	}
	return growths
}

func (u usage) String() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(u)) {
		parts = append(parts, fmt.Sprintf("%s %.0f", name, u[name]))
	}
	return strings.Join(parts, ", ")
}
