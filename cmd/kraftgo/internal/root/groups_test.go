package root

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

func TestHelpListsEachCommandInOneGroup(t *testing.T) {
	t.Parallel()
	text := commandtest.NewShell(t).Must(t, "", "--help")
	for _, group := range commandGroups {
		commandtest.WantTexts(t, text, group.title+": "+group.names[0])
	}
	for _, c := range newApp(environ.Env{}).VisibleCommands() {
		line := regexp.MustCompile(`(?m)^ +` + strings.Join(c.Names(), ", ") + ` +` + regexp.QuoteMeta(c.Usage) + `$`)
		if n := len(line.FindAllString(text, -1)); n != 1 {
			t.Errorf("--help lists %s %d times, want it in one of commandGroups", c.Name, n)
		}
	}
}
