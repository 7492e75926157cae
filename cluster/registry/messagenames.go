package registry

import (
	"fmt"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

// With a strategy by record name, most serializers register a Protobuf file under the name of the message that they
// write. Confluent's serializer for JavaScript takes the name of the file's first message, whichever one it writes.
// So the subject of the first message admits all messages of the file, unless the validation is strict.

// registeredMessages returns the names under which a schema is registered, behind the prefix of their subjects.
func registeredMessages(tx *store.Tx, id int32, prefix string) map[string]bool {
	names := map[string]bool{}
	for v := range tx.Uses(id, prefix) {
		// No message has a hyphen, and the subjects of thousands of topics may share a schema.
		if name := v.Subject[len(prefix):]; !v.IsDeleted && !strings.Contains(name, "-") {
			names[name] = true
		}
	}
	return names
}

// checkMessage returns an error unless the subject of a record's own message has its schema.
func (v *validator) checkMessage(p *part, path []int) error {
	a := p.last
	name, otherName := a.parsed.(*protobuf.Schema).MessageNames(path)
	if name == "" {
		return fmt.Errorf("schema %d has no message with the index %v", a.id, path)
	}
	if a.messages[name] || otherName != "" && a.messages[otherName] {
		return nil
	}
	isCurrent := v.answers[keyOf(p.rule, p.name)] == a && !v.fallbacks[a]
	if p.rule.OnlyCounts {
		isCurrent = isCurrent || v.fallbacks[a] || v.s.isFresh(time.Duration(a.askedAt.Load()), maxRejectedAge)
	}
	if !isCurrent { // the producer may just have registered this message
		v.missing, p.needsNewAnswer = p, !p.rule.OnlyCounts
		return errMissing
	}
	return fmt.Errorf("its schema %d is no version of the subject %q", a.id, p.rule.Subject+name)
}
