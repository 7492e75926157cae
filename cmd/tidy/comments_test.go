package tidy

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock    = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```$")
	quotedWord   = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	shellComment = regexp.MustCompile(`(^|\s)#`)
)

// commentedCommands returns the lines of a page that a user would paste into a shell, and that have a comment.
// In a console block these follow a prompt, and in a block without a language they are examples of a command's help.
func commentedCommands(page string) (found []string) {
	for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
		continues := false
		for line := range strings.Lines(block[2]) {
			line = strings.TrimSpace(line)
			isCommand := continues || strings.HasPrefix(line, "$ ") || strings.HasPrefix(line, "kraftgo ") || slices.Contains([]string{"sh", "bash", "shell"}, block[1])
			if isCommand && shellComment.MatchString(quotedWord.ReplaceAllString(line, "")) {
				found = append(found, line)
			}
			continues = isCommand && strings.HasSuffix(line, `\`)
		}
	}
	return found
}

// Interactive zsh, the shell of macOS, has no comments: it passes them to the command as arguments.
func TestPastedCommandsHaveNoComments(t *testing.T) {
	for _, page := range documents(t) {
		for _, line := range commentedCommands(read(t, page)) {
			t.Errorf("%s has a comment in a command; put it into the text: %s", page, line)
		}
	}
}

func TestCommentedCommandsAreFound(t *testing.T) {
	for page, want := range map[string]int{
		"```sh\na # b\n# c\nd 'e # f' g#h $#\n```\n":    2,
		"```console\n$ a \\\n  b # c\n# output\n```\n":  1,
		"```yaml\na: b # c\n```\n# Title\n":             0,
		"  ```\n  kraftgo dev # a broker\n# d\n  ```\n": 1,
	} {
		if got := commentedCommands(page); len(got) != want {
			t.Errorf("in %q, the commands with comments are %q, want %d", page, got, want)
		}
	}
}
