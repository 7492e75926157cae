package api

import (
	"encoding/json"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// guardDeadLetters refuses planned settings that name a dead letter topic to which the client may not write.
// Otherwise it returns them with the notes about their author.
func (b *Broker) guardDeadLetters(r *listen.Request, image *metadata.Image, resource metadata.Resource, records []metadata.Record) ([]metadata.Record, *control.Refusal) {
	var author control.LetterAuthor
	if b.imageWithACLs() != nil {
		caller := r.Caller()
		author = control.LetterAuthor{Principal: caller.Principal.String(), Host: caller.Host}
		if len(caller.Groups.Names()) > 0 || caller.Groups.AreUnknown() {
			names, _ := json.Marshal(caller.Groups) // texts can always be marshalled
			author.Groups = string(names)
		}
	}
	if topic := control.NewDeadLetterTopic(image, resource, records); topic != "" && !b.may(r, auth.Write, auth.Topic, topic) {
		text := fmt.Sprintf("Naming %.249q as a dead letter topic needs the permission to write to it, which %s lacks.", topic, author.Principal)
		return nil, &control.Refusal{Code: wire.ErrTopicAuthorizationFailed, Message: text}
	}
	return append(records, control.NoteLetterAuthor(image, resource, records, author)...), nil
}

// MayCopy reports whether dead letters whose settings are from an author may have the content of a topic.
func (b *Broker) MayCopy(author control.LetterAuthor, topic string) bool {
	principal, _ := auth.ParsePrincipal(author.Principal) // the zero value has no rights of its own
	caller := auth.Caller{Principal: principal, Host: author.Host}
	if author.Groups != "" && json.Unmarshal([]byte(author.Groups), &caller.Groups) != nil {
		return false
	}
	return author == control.LetterAuthor{} || b.Allows(caller, auth.Read, auth.Resource{Type: auth.Topic, Name: topic})
}
