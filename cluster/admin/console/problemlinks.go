package console

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

var (
	// namesInText matches a word that may be a name, with the kind that a text may put before it.
	namesInText = regexp.MustCompile(`(?:\b(broker|group|mirror) )?([\w.-]*\w)`)
	// namesInAdvice matches a command for a group or a mirror, by which a problem's name for it is known.
	namesInAdvice = regexp.MustCompile(`'kraftgo (group|mirror) [a-z-]+ ([\w.-]+)`)
)

// problemText splits the text of a problem like splitCommands, and makes links of the names in it.
func problemText(p operate.Problem) (out []piece) {
	urls := map[string]string{}
	for _, topic := range p.Topics {
		urls[topic] = topicURL(topic)
	}
	for _, at := range p.Partitions {
		urls[at.Topic], urls[at.Topic+"-"+itoa(at.Partition)] = topicURL(at.Topic), topicURL(at.Topic)
	}
	for _, m := range namesInAdvice.FindAllStringSubmatch(p.Text+p.Next, -1) {
		urls[m[1]+" "+m[2]] = map[string]string{"group": groupCell(m[2]).URL, "mirror": mirrorURL(m[2])}[m[1]]
	}
	for _, whole := range splitCommands(p.Text) {
		end := 0
		for _, at := range namesInText.FindAllStringIndex(whole.Text, -1) {
			name := whole.Text[at[0]:at[1]]
			url := urls[name]
			if id, ok := strings.CutPrefix(name, "broker "); ok && strings.Trim(id, "0123456789") == "" {
				url = brokerURL(id)
			}
			if url != "" && !whole.IsCommand {
				out, end = append(out, piece{Text: whole.Text[end:at[0]]}, piece{Text: name, URL: url}), at[1]
			}
		}
		out = append(out, piece{Text: whole.Text[end:], IsCommand: whole.IsCommand})
	}
	return slices.DeleteFunc(out, func(p piece) bool { return p.Text == "" })
}
