package main

import (
	"slices"
	"strings"
	"testing"
)

const backupValues = "backup: {address: s3://b/second, keySecret: key, window: 2592000000}\n"

// The hook checks the settings of the backup before the nodes get them.
func TestChartPassesTheBackupToNodesAndHook(t *testing.T) {
	objects := newChart(t).render(t, backupValues)
	want := []string{"--set=cluster.bucket.key.file=/secrets/backup/key", "--set=cluster.bucket.url=s3://b/second", "--set=cluster.bucket.window.ms=2592000000"}
	for _, got := range [][]string{nodeArguments(objects), objects["Job/events-prepare"].Spec.Template.Spec.Containers[0].Args} {
		if !slices.Equal(got[len(got)-len(want):], want) {
			t.Errorf("the arguments are %q, want that they end with %q", got, want)
		}
	}
}

func TestChartPassesARestoreWithoutChangingThePods(t *testing.T) {
	c := newChart(t)
	statefulSet := func(values string) string {
		text, err := c.helm(t, values, "template", "events", "--show-only", "templates/statefulset.yaml")
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	without := statefulSet(backupValues)
	for restore, want := range map[string][3]string{
		"address: s3://b/second-old":                                {"s3://b/second-old", "", ""},
		"address: 's3://b/second?endpoint=https://h'":               {"s3://b/second?endpoint=https://h", "", ""},
		"address: s3://b/first, point: before-migration":            {"s3://b/first", "", "before-migration"},
		"address: s3://b/first, point: 12345678":                    {"s3://b/first", "", "12345678"},
		"address: s3://b/first, at: 2026-12-27T10:00:00Z":           {"s3://b/first", "2026-12-27T10:00:00.999Z", ""},
		"address: s3://b/first, at: '2026-12-27T10:00:00.25+01:00'": {"s3://b/first", "2026-12-27T10:00:00.25+01:00", ""},
	} {
		values := backupValues + "restore: {" + restore + "}"
		state := c.render(t, values)["ConfigMap/events-state"].Data
		if got := [3]string{state["restoreAddress"], state["restoreTime"], state["restorePoint"]}; got != want {
			t.Errorf("%s: the pods read %q, want %q", restore, got, want)
		}
		if with := statefulSet(values); with != without {
			t.Errorf("%s: the StatefulSet is\n%s\nwant that without a restore:\n%s", restore, with, without)
		}
	}
}

// 'helm upgrade --reuse-values' from a chart without a backup has neither value.
func TestChartNeedsNoValuesForTheBackup(t *testing.T) {
	c := newChart(t)
	if got, want := nodeArguments(c.render(t, "{backup: null, restore: null}")), nodeArguments(c.render(t, "")); !slices.Equal(got, want) {
		t.Errorf("the arguments are %q, want %q", got, want)
	}
}

func TestChartRefusesWrongBackupsAndRestores(t *testing.T) {
	c := newChart(t)
	for values, want := range map[string]string{
		"backup: {address: s3://b/p}":                                     "backup.keySecret:",
		"backup: {keySecret: key}":                                        "make no backup without it",
		"backup: {address: 'https://b/p', keySecret: key}":                "want s3://",
		"backup: {address: /backup/../data, keySecret: key, claim: c}":    "want s3://",
		"backup: {address: 's3://u:p@b/p', keySecret: key}":               "has a login",
		"backup: {address: /backup/p, keySecret: key}":                    "backup.claim:",
		"backup: {address: azure://account, keySecret: key}":              "ACCOUNT/CONTAINER",
		"backup: {address: 'azure://acc/c?sig=x', keySecret: key}":        "has a login",
		"restore: {point: 7}":                                             "restore.address:",
		"{backup: {address: none}, restore: {address: s3://b/p}}":         "backup.keySecret:",
		"{backup: {keySecret: key}, restore: {address: s3://b/p}}":        "none for a drill",
		backupValues + "restore: {address: 's3://b/second/?region=r'}":    "another prefix",
		backupValues + "restore: {address: s3://b/second/old}":            "another prefix",
		backupValues + "restore: {address: s3://b/p, at: -2h}":            "restore.at:",
		backupValues + "restore: {address: s3://b/p, at: x, point: 7}":    "either at or point",
		backupValues + "settings: {cluster.bucket.url: s3://b/p}":         "Remove it from settings",
		backupValues + "extraVolumes: [{name: backup-key, emptyDir: {}}]": "name backup-key",
	} {
		if _, err := c.helm(t, values, "template", "events"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want one with %q", values, err, want)
		}
	}
}

func TestChartTakesALastPointUnlessItCannot(t *testing.T) {
	c := newChart(t)
	for values, want := range map[string]bool{"": true, "hooks: {skipLastPoint: true}": false, "image: {tag: 0.4.0}": false} {
		if _, got := c.render(t, backupValues+values)["Job/events-last-point"]; got != want {
			t.Errorf("%q: the hook is there: %t, want %t", values, got, want)
		}
	}
}

func TestChartHasValuesForEachCloud(t *testing.T) {
	c := newChart(t)
	for values, want := range map[string]string{
		"backup: {address: 'gs://b/p?instance-role=true', keySecret: key}":                        "cluster.bucket.url=gs://b/p?instance-role=true",
		"rack: {followerFetching: true}":                                                          "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
		"backup: {address: azure://account/c, keySecret: key}":                                    "cluster.bucket.url=azure://account/c",
		"serviceAccountAnnotations: {azure.workload.identity/client-id: id}":                      `"azure.workload.identity/use":"true"`,
		"{backup: {credentialsSecret: keys}, settings: {cluster.replication.bucket.url: s3://b}}": `secretRef: {name: "keys"}`,
	} {
		if text, err := c.helm(t, values, "template", "events", "--show-only", "templates/statefulset.yaml"); err != nil || !strings.Contains(text, want) {
			t.Errorf("%s: the StatefulSet lacks %s (%v)", values, want, err)
		}
	}
}
