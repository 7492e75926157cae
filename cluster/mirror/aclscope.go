package mirror

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
)

// The note of a copied ACL that allowed something stays for removalMemory after the mirror has removed the ACL. It
// then has the time of that in removedKey.
const removalMemory = 7 * 24 * time.Hour

var removedKey = annotation.Removed.Key

func removalTime(m *metadata.Image, note metadata.Resource) (_ time.Time, wasRemoved bool) {
	at, err := removedNote.Read(m, note.Name)
	if err != nil {
		return time.Now(), true // it may be recent, so the note stays
	}
	return at, !at.IsZero()
}

// concern says what an ACL has to do with some topics.
type concern int

const (
	ofNone          concern = iota
	ofTopic                 // it is for one of them, by name
	ofSharedPattern         // it is for one of them, and for others
	ofPrincipal             // it is for a group, a transactional id or the cluster, and for a user of the topics
)

// aclScope has topics, and the principals that have rights on them.
type aclScope struct {
	topics     []string // sorted
	principals map[string]bool
}

func newACLScope(m *metadata.Image, topics []topic) aclScope {
	s := aclScope{topics: namesOf(topics), principals: map[string]bool{}}
	m.ACLsOfType(int8(auth.Topic), func(a *metadata.ACL) bool {
		s.add(*a)
		return len(topics) > 0
	})
	return s
}

// add adds the principal of an ACL, if that gives it a right on the topics.
func (s aclScope) add(a metadata.ACL) {
	if a.ResourceType == int8(auth.Topic) && a.Permission == auth.PermissionAllow && s.concernOf(a) != ofNone {
		s.principals[a.Principal] = true
	}
}

func (s aclScope) concernOf(a metadata.ACL) concern {
	i, isNamed := slices.BinarySearch(s.topics, a.ResourceName)
	switch {
	case len(s.topics) == 0:
	case a.ResourceType != int8(auth.Topic):
		if s.principals[a.Principal] || s.principals["User:*"] || a.Principal == "User:*" {
			return ofPrincipal
		}
	case a.PatternType == metadata.PatternPrefixed:
		if i < len(s.topics) && strings.HasPrefix(s.topics[i], a.ResourceName) {
			return ofSharedPattern
		}
	case a.ResourceName == metadata.WildcardResource:
		return ofSharedPattern
	case isNamed:
		return ofTopic
	}
	return ofNone
}

func aclName(a metadata.ACL) string {
	return fmt.Sprintf("%s on %s %s", a.Principal, auth.ResourceType(a.ResourceType), a.ResourceName)
}

func aclRight(a metadata.ACL) string {
	text := fmt.Sprint("ALLOW ", auth.Operation(a.Operation))
	if a.Permission == auth.PermissionDeny {
		text = fmt.Sprint("DENY ", auth.Operation(a.Operation))
	}
	if a.PatternType == metadata.PatternPrefixed {
		text += " for this prefix"
	}
	return text
}

// warnOfLostRights names the copied changes that have taken a right away from the users of the topics.
func (a *attempt) warnOfLostRights() {
	m := a.service.image()
	scope, copied := newACLScope(m, a.topics), copiedEntries[metadata.ACL](m, a.name, "acl")
	for acl := range copied {
		scope.add(acl)
	}
	var texts []string
	for acl, note := range copied {
		switch _, wasRemoved := removalTime(m, note); {
		case scope.concernOf(acl) == ofNone:
		case wasRemoved && !m.HasACL(acl):
			texts = append(texts, fmt.Sprintf("%s: %s was removed here, since the source has removed it; 'kraftgo acl grant' gives it back", aclName(acl), aclRight(acl)))
		case acl.Permission == auth.PermissionDeny && m.HasACL(acl):
			texts = append(texts, fmt.Sprintf("%s: %s was copied from the source, and holds here too; 'kraftgo acl revoke' removes it", aclName(acl), aclRight(acl)))
		}
	}
	slices.Sort(texts)
	a.result.Warnings = append(a.result.Warnings, texts...)
}
