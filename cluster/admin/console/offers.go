package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
)

// This file leaves out the links to changes that the brokers would refuse. A link stays while that is not known.

// rightsKey names the cluster, a topic or a group.
type rightsKey struct{ kind, name string }

// anyTopic is the kind of the key for what a user may do with at least one topic, which need not exist.
const anyTopic = "any topic"

// knownRights has the operations that a session's user may do, as bits; negative: they are not known.
type knownRights struct {
	mu      sync.Mutex
	answers map[rightsKey]*rightsAnswer
}

type rightsAnswer struct {
	askedAt time.Time
	done    chan struct{}
	granted int32
}

const rightsLifetime = 5 * time.Second

// askRights asks a broker what the user may do with a resource.
func (s *session) askRights(ctx context.Context, key rightsKey) (granted int32, _ error) {
	if key.kind == anyTopic {
		return s.askRightsOnAnyTopic(ctx)
	}
	kind, _ := auth.ParseResourceType(key.kind) // the callers name only known ones
	return access.AuthorizedOperations(ctx, s.cluster, auth.Resource{Type: kind, Name: key.name})
}

// askRightsOnAnyTopic returns the operations that some ACL for topics may give the user. Brokers do not answer that
// question, so the result is negative if the user may not read the ACLs.
func (s *session) askRightsOnAnyTopic(ctx context.Context) (granted int32, _ error) {
	onCluster, err := s.askRights(ctx, rightsKey{kind: "cluster"})
	isAdministrator := onCluster&(1<<kmsg.ACLOperationAlter) != 0
	if err != nil || isAdministrator || onCluster&(1<<kmsg.ACLOperationDescribe) == 0 || s.aclName() == "" {
		return -1, err
	}
	acls, err := access.ACLs(ctx, s.cluster, access.ACLFilter{Type: auth.Topic})
	if err != nil {
		return -1, err
	}
	// Brokers may allow everything on topics that have no ACL.
	if unguarded, err := access.Check(ctx, s.cluster, auth.Caller{Principal: auth.User(s.aclName())}, auth.Create, auth.Resource{Type: auth.Topic, Name: rand.Text()}); err == nil && unguarded.Allowed {
		return -1, nil
	}
	granted = onCluster & (1 << kmsg.ACLOperationCreate)
	for _, a := range acls {
		name, isOfUser := strings.CutPrefix(a.Principal, "User:")
		switch {
		case a.Deny, isOfUser && name != "*" && name != s.aclName(): // the user may be in any group
		case a.Operation == auth.OpAll:
			return -1, nil
		default:
			granted |= 1 << a.Operation
		}
	}
	return granted, nil
}

// grantedOn is askRights with a negative result if the rights are not known.
func (s *session) grantedOn(ctx context.Context, key rightsKey) int32 {
	granted, err := s.askRights(ctx, key)
	switch {
	case lacksRight(err):
		return 0
	case err != nil:
		return -1
	}
	return granted
}

// rightsOn returns a recent answer of grantedOn. It does not keep a page waiting for a slow broker.
func (s *session) rightsOn(key rightsKey) int32 {
	known := &s.rights
	known.mu.Lock()
	for other, a := range known.answers {
		if time.Since(a.askedAt) > rightsLifetime {
			delete(known.answers, other)
		}
	}
	a := known.answers[key]
	if a == nil {
		if a = (&rightsAnswer{time.Now(), make(chan struct{}), -1}); known.answers == nil {
			known.answers = map[rightsKey]*rightsAnswer{}
		}
		known.answers[key] = a
		go func() {
			defer close(a.done)
			defer s.console.survive(nil)
			ctx, cancel := context.WithTimeout(s.ctx, brokerTimeout)
			defer cancel()
			a.granted = s.grantedOn(ctx, key)
		}()
	}
	known.mu.Unlock()
	select {
	case <-a.done:
	case <-time.After(time.Until(a.askedAt.Add(rightsWait))):
	}
	select {
	case <-a.done:
		return a.granted
	default:
		return -1
	}
}

const rightsWait = time.Second

var operationsByWord = map[string]kmsg.ACLOperation{
	"read": kmsg.ACLOperationRead, "write": kmsg.ACLOperationWrite, "produce": kmsg.ACLOperationWrite, "delete": kmsg.ACLOperationDelete,
	"alter": kmsg.ACLOperationAlter, "alter-configs": kmsg.ACLOperationAlterConfigs,
}

// isRefused reports whether the user lacks a right that the change behind a link needs: one on the cluster, or on the
// topic or the group of the page.
func (v *visit) isRefused(l link) bool {
	u, err := url.Parse(l.URL)
	if err != nil {
		return false
	}
	if u.Path == "/change/create-topic" {
		return v.rightsOn(rightsKey{kind: anyTopic})&(1<<kmsg.ACLOperationCreate) == 0
	}
	if u.Path == registerPath {
		return v.isRegistrationRefused(u.Query().Get("subject"))
	}
	// Asking about the topic or group of each row of a list would take too many requests.
	own := map[string]string{"topic": v.r.PathValue("topic")}
	if v.r.Pattern == "GET /group" || v.r.Pattern == "GET /dead-letters" {
		own["group"] = cmp.Or(v.param("name"), v.param("group"))
	}
	names := map[string]string{}
	for kind, placeholder := range map[string]string{"topic": "TOPIC", "group": "GROUP"} {
		if own[kind] == u.Query().Get(kind) {
			names[placeholder] = own[kind]
		}
	}
	return lacksGrant(changeKinds[strings.TrimPrefix(u.Path, "/change/")].grant, names, v.rightsOn)
}

// checkGrants returns an error if the brokers say that the user lacks a right for the change in the URL. It
// takes no recent answer, which may be from before a grant.
func (v *visit) checkGrants(ctx context.Context, grants string, form url.Values) error {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	get := func(name string) string { return strings.TrimSpace(form.Get(name)) }
	names := map[string]string{"TOPIC": cmp.Or(v.param("topic"), get("topic")), "GROUP": v.param("group"), "TARGET": cmp.Or(get("target"), v.param("target"))}
	if lacksGrant(grants, names, func(key rightsKey) int32 { return v.grantedOn(ctx, key) }) {
		return kerr.ClusterAuthorizationFailed // withGrants names the rights
	}
	return nil
}

// lacksGrant reports whether one of the rights in changeKind.grant is known to be missing. The parameter names has
// the resources by their placeholders. Those that it lacks are not checked.
func lacksGrant(grants string, names map[string]string, rightsOn func(rightsKey) int32) bool {
	for grant := range strings.SplitSeq(grants, "; ") {
		words, resource, _ := strings.Cut(grant, " ")
		kind, placeholder, _ := strings.Cut(resource, " ")
		if kind != "cluster" && names[placeholder] == "" {
			continue
		}
		if slices.ContainsFunc(strings.Split(words, ","), func(word string) bool {
			op, ok := operationsByWord[word]
			if !ok {
				return false
			}
			granted := rightsOn(rightsKey{kind, names[placeholder]})
			// A user who may not describe a resource is told no rights. All of these but AlterConfigs would imply that one.
			return granted >= 0 && granted&(1<<op) == 0 && (granted != 0 || op != kmsg.ACLOperationAlterConfigs)
		}) {
			return true
		}
	}
	return false
}
