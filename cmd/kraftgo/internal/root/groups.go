package root

import (
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"
)

// commandGroups has the commands by their purpose, in the order in which --help lists them.
var commandGroups = []struct {
	title string
	names []string
}{
	{"Run nodes", []string{"dev", "init", "join", "start", "run", "container", "kubernetes"}},
	{"Work with topics and records", []string{"topic", "produce", "consume", "group", "schema", "txn"}},
	{"Configure a cluster", []string{"config", "export", "apply"}},
	{"Control access", []string{"user", "acl", "quota", "cert"}},
	{"Watch and operate a cluster", []string{"console", "cluster", "node", "reassign", "client", "metrics", "bench"}},
	{"Copy, back up and repair", []string{"mirror", "bucket", "storage"}},
	{"Connect to a cluster", []string{"profile", "login", "logout"}},
	{"Get help", []string{"help", "manual", "completion", "version"}},
}

// groupedHelpTemplate returns the template of 'kraftgo --help'. It does not use the library's
// categories, which are sorted by the alphabet, and would show up in the help of each command.
func groupedHelpTemplate() string {
	width := 0
	for _, group := range commandGroups {
		for _, name := range group.names {
			width = max(width, len(name))
		}
	}
	var sections []string
	for _, group := range commandGroups {
		section := "\n   " + group.title + ":"
		for _, name := range group.names {
			section += fmt.Sprintf("\n     %-*s  {{(.Command %q).Usage}}", width, name, name)
		}
		sections = append(sections, section)
	}
	const plainList = `{{template "visibleCommandCategoryTemplate" .}}`
	return strings.Replace(cli.AppHelpTemplate, plainList, strings.Join(sections, "\n"), 1)
}
