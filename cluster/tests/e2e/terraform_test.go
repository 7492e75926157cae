package e2e

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// examplePolicy returns the flags for the topic policy of the manual.
func examplePolicy(t *testing.T) (flags []string) {
	page, err := os.ReadFile("../../../cmd/kraftgo/manual/policies.md")
	pairs := regexp.MustCompile(`cluster\.topic\.policy\.[a-z.]+=[^\s']+`).FindAllString(string(page), -1)
	if len(pairs) != len(config.PolicySettings) {
		t.Fatalf("the manual's policy is %q, want each setting once; error %v", pairs, err)
	}
	for _, pair := range pairs {
		flags = append(flags, "--set", pair)
	}
	return flags
}

const terraformFile = `
terraform {
  required_providers {
    kafka = { source = "mongey/kafka" }
  }
}
provider "kafka" {
  bootstrap_servers = [%q]
  tls_enabled       = false
}
resource "kafka_topic" "orders" {
  name               = "orders"
  partitions         = 2
  replication_factor = %d
  config             = { %s }
}`

// With tiering by default and a policy, Terraform finds no change after each run, and leaves the topic tiered.
func TestTerraformConverges(t *testing.T) {
	tier.Second(t)
	home, dir := requireClient(t, "terraform"), t.TempDir()
	tiering := []string{"--bucket", t.TempDir(), "--bucket-key-file", writeFile(t, dir+"/key", "a key of thirty-two characters .."), "--set", config.TierNewTopics + "=true"}
	node := startTestCluster(t, 3, slices.Concat(tiering, examplePolicy(t))...).nodes[0]
	// With this file, no registry is asked for the provider.
	options := writeFile(t, dir+"/tofurc", fmt.Sprintf(`provider_installation { dev_overrides { "mongey/kafka" = %q } }`, home))
	run := func(want string, words ...string) {
		t.Helper()
		command := []string{"TF_CLI_CONFIG_FILE=" + options, "TF_CLI_ARGS=-no-color", "HOME=" + dir, home + "/conda/bin/tofu", "-chdir=" + dir}
		stdout, stderr, err := runCommand(t, 2*time.Minute, "", "env", append(command, words...)...)
		if !strings.Contains(string(stdout)+string(stderr), want) {
			t.Fatalf("%s lacks %q; error %v:\n%s%s", words[0], want, err, stdout, stderr)
		}
	}
	apply := func(replicas int, settings, want string) {
		t.Helper()
		writeFile(t, dir+"/main.tf", fmt.Sprintf(terraformFile, node.clientAddr, replicas, settings))
		run(want, "apply", "-auto-approve")
	}
	apply(1, "", "policy")
	for _, settings := range []string{
		`"retention.ms" = "86400000"`,
		`"remote.log.delete.on.disable" = "true"`,
		`"remote.log.delete.on.disable" = "true", "remote.storage.enable" = "true"`,
		`"remote.log.delete.on.disable" = "true"`,
	} {
		apply(3, settings, "Apply complete")
		run("No changes", "plan")
		if got, err := settingOf(node, "orders", config.RemoteStorageEnable); got != "true" {
			t.Fatalf("with %s, the topic has %s=%s; error %v", settings, config.RemoteStorageEnable, got, err)
		}
	}
	apply(3, `"retention.ms" = "1"`, "has the rule retention.ms")
	run("policy", "destroy", "-auto-approve")
}
