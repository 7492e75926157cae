package console

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// namesInText matches a word that may be a name, with the kind that a text may put before it.
var namesInText = regexp.MustCompile(`(?:\b(broker|group|mirror) )?([\w.-]*\w)`)

// problemText splits the text of a problem like splitCommands, and makes links of the names in it.
func problemText(p operate.Problem) (out []piece) {
	urls := map[string]string{"group " + p.Group: groupCell(p.Group).URL, "mirror " + p.Mirror: mirrorURL(p.Mirror)}
	for _, topic := range p.Topics {
		urls[topic] = topicURL(topic)
	}
	for _, at := range p.Partitions {
		urls[at.Topic], urls[at.Topic+"-"+itoa(at.Partition)] = topicURL(at.Topic), topicURL(at.Topic)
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
