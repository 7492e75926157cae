package root

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// The completion script for each shell calls the command __complete with the words that the user
// has typed. __complete prints the words that may take the place of the last one.
func TestCompletion(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	for _, c := range []struct{ words, want string }{
		{"to", "topic"},
		{"topic d", "delete describe"},
		{"topic create x --par", "--partitions"},
		{"produce x --acks ", "0 1 all"},
		{"produce x --compression z", "zstd"},
		{"consume x --format j", "json"},
		{"completion ", "bash fish zsh"},
	} {
		words := strings.Split(c.words, " ")
		got := strings.Join(strings.Fields(sh.Must(t, "", append([]string{"__complete", "--"}, words...)...)), " ")
		if got != c.want {
			t.Errorf("%q completes to %q, want %q", c.words, got, c.want)
		}
	}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		if script := sh.Must(t, "", "completion", shell); !strings.Contains(script, "__complete --") {
			t.Errorf("the script for %s does not call the command __complete", shell)
		}
	}
}
