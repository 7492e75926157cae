package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/admin/dashboards"
	"github.com/kraftgo/kraftgo/cluster/buildinfo"
)

// chartJob stands in the alerts of the chart for the job of Prometheus. The template replaces it.
const chartJob = "CHART_JOB"

// chartVersion returns the version of the Helm chart, which is also the default tag of its image.
// For a commit without a tag it is that of the coming release.
func chartVersion(version string) string {
	if strings.HasPrefix(version, "v0.0.0-") {
		return buildinfo.Release + ".0"
	}
	number, _, _ := strings.Cut(strings.TrimPrefix(version, "v"), "+") // the tag of an image has no +
	return number
}

func chartName(version string) string { return "kraftgo-" + chartVersion(version) + ".tgz" }

// addChart adds the Helm chart: the folder files/chart, with the program's alerts and dashboard.
func (r *release) addChart() error {
	var alerts, dashboard bytes.Buffer
	if err := dashboards.WriteAlerts(&alerts, chartJob); err != nil {
		return err
	}
	if err := dashboards.WriteDashboard(&dashboard); err != nil {
		return err
	}
	entries := []entry{{name: "alerts.yaml", mode: 0o644, content: alerts.Bytes()}, {name: "dashboard.json", mode: 0o644, content: dashboard.Bytes()}}
	err := fs.WalkDir(files, "files/chart", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		e := entry{name: strings.TrimPrefix(path, "files/chart/"), mode: 0o644, content: packagedFile(strings.TrimPrefix(path, "files/"))}
		if e.name == "Chart.yaml" {
			e.content = fmt.Appendf(e.content, "version: %q\nappVersion: %q\n", chartVersion(r.version), r.version)
		}
		entries = append(entries, e)
		return nil
	})
	if err != nil {
		return err
	}
	archive, err := tarball("kraftgo/", entries, r.time)
	if err == nil {
		archive, err = compress(archive)
	}
	if err != nil {
		return err
	}
	return r.write(chartName(r.version), archive, 0o644)
}
