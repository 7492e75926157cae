package syntax

import (
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// GrantNames fills in the 'kraftgo acl grant' commands that a denial advises. A grant has the command's words
// after the user, such as "read topic TOPIC". A last word in capitals stands for names.
type GrantNames struct {
	User  string              // "": it is not known
	Names map[string][]string // by the word that stands for them
}

// isPlainName reports whether a name, as a word of 'kraftgo acl grant', means itself and no more.
func isPlainName(name string) bool {
	return name != "" && !strings.HasPrefix(name, "-") && !strings.HasSuffix(name, "*")
}

func (n GrantNames) user() string {
	switch {
	case !isPlainName(n.User):
		return "USER"
	case PrincipalOf(n.User) == n.User: // the name looks like a principal
		return auth.User(n.User).String()
	}
	return n.User
}

// Arguments returns those of 'kraftgo acl grant' for some grants, with a list for each name. isComplete is
// false if a word in capitals is left.
func (n GrantNames) Arguments(grants ...string) (lists [][]string, isComplete bool) {
	isComplete = isPlainName(n.User)
	for _, grant := range grants {
		words := strings.Fields(grant)
		last := words[len(words)-1]
		names := n.Names[last]
		if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return !isPlainName(name) }) {
			names = []string{last}
			isComplete = isComplete && (last == "*" || last != strings.ToUpper(last))
		}
		for _, name := range names {
			lists = append(lists, slices.Concat([]string{n.user()}, words[:len(words)-1], []string{name}))
		}
	}
	return lists, isComplete
}

const grantCommand = "kraftgo acl grant"

// Commands is Arguments with whole commands for a shell.
func (n GrantNames) Commands(grants ...string) (commands []string, isComplete bool) {
	lists, isComplete := n.Arguments(grants...)
	for _, list := range lists {
		commands = append(commands, grantCommand+" "+escape.Arguments(list))
	}
	return commands, isComplete
}

// NameUser puts the user into the advice of package operate, which does not know its client's login.
func (n GrantNames) NameUser(advice string) string {
	return strings.ReplaceAll(advice, grantCommand+" USER ", grantCommand+" "+escape.Word(n.user())+" ")
}

// NameUserIn applies NameUser to the next steps of some problems.
func (n GrantNames) NameUserIn(lists ...[]operate.Problem) {
	for _, list := range lists {
		for i := range list {
			list[i].Next = n.NameUser(list[i].Next)
		}
	}
}
