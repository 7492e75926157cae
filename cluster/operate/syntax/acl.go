package syntax

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// OperationsOn has the operations that Kafka checks for each type of resource, besides ALL.
var OperationsOn = map[auth.ResourceType][]auth.Operation{
	auth.Topic:           {auth.Read, auth.Write, auth.Create, auth.Describe, auth.Delete, auth.Alter, auth.DescribeConfigs, auth.AlterConfigs},
	auth.Group:           {auth.Read, auth.Describe, auth.Delete, auth.DescribeConfigs, auth.AlterConfigs},
	auth.Cluster:         {auth.Create, auth.ClusterAction, auth.DescribeConfigs, auth.AlterConfigs, auth.IdempotentWrite, auth.Alter, auth.Describe},
	auth.TransactionalID: {auth.Describe, auth.Write, auth.TwoPhaseCommit},
	auth.DelegationToken: {auth.Describe},
	auth.UserResource:    {auth.CreateTokens, auth.DescribeTokens},
}

// principalWithType matches a principal that is given with its type, such as User:alice.
var principalWithType = regexp.MustCompile(`^[A-Z][A-Za-z]*:.`)

// PrincipalOf returns the principal that an argument stands for: the argument itself if it has a
// type, or else the user of that name.
func PrincipalOf(word string) string {
	if principalWithType.MatchString(word) {
		return word
	}
	return auth.User(word).String()
}

// ResourceTypeOf returns the type of resource that an argument names.
func ResourceTypeOf(word string) (auth.ResourceType, error) {
	if kind, ok := auth.ParseResourceType(word); ok && OperationsOn[kind] != nil {
		return kind, nil
	}
	var known []string
	for _, k := range []auth.ResourceType{auth.Topic, auth.Group, auth.Cluster, auth.TransactionalID, auth.DelegationToken, auth.UserResource} {
		known = append(known, access.CommandWord(k))
	}
	if meant := config.NearestOf(known, word, 2); meant != "" {
		return 0, fmt.Errorf("no resource %q; did you mean %s?", word, meant)
	}
	return 0, fmt.Errorf("no resource %q; want %s", word, strings.Join(known, ", "))
}

// ResourceOf returns the resource that arguments name. The arguments are the type and the name of
// the resource, or only the type for the cluster.
func ResourceOf(words []string) (auth.Resource, error) {
	kind, err := ResourceTypeOf(words[0])
	if err != nil {
		return auth.Resource{}, err
	}
	if kind == auth.Cluster {
		if len(words) > 1 {
			return auth.Resource{}, fmt.Errorf("%q is left over: there is one cluster, without a name", words[1])
		}
		return auth.ClusterResource, nil
	}
	if len(words) < 2 || words[1] == "" {
		return auth.Resource{}, fmt.Errorf("which %[1]s? Give its name after the word %[1]s", access.CommandWord(kind))
	}
	name := words[1]
	if kind == auth.UserResource && name != "*" {
		// For the tokens of a user, brokers compare the name in an ACL with the whole principal,
		// such as User:bob.
		name = PrincipalOf(name)
	}
	return auth.Resource{Type: kind, Name: name}, nil
}

// These words stand for the operations that a producer or a consumer needs. With a topic, grant and
// revoke accept them in place of operations.
const (
	produceWord = "produce"
	consumeWord = "consume"
)

// OperationsOf parses operations with commas between them, for a type of resource. The parameter
// shorthands has the words that the command accepts in place of operations. It is only used for
// errors, which list these words too.
func OperationsOf(text string, resourceType auth.ResourceType, shorthands ...string) ([]auth.Operation, error) {
	var out []auth.Operation
	for word := range strings.SplitSeq(text, ",") {
		op, ok := auth.ParseOperation(strings.TrimSpace(word))
		if ok && (op == auth.OpAll || slices.Contains(OperationsOn[resourceType], op)) {
			if !slices.Contains(out, op) {
				out = append(out, op)
			}
			continue
		}
		known := append([]string{"all"}, shorthands...)
		for _, op := range OperationsOn[resourceType] {
			known = append(known, access.CommandWord(op))
		}
		if meant := config.NearestOf(known, word, 2); meant != "" {
			return nil, fmt.Errorf("no operation %q; did you mean %s?", word, meant)
		}
		return nil, fmt.Errorf("there is no %q on a %s; want %s", word, access.CommandWord(resourceType), strings.Join(known, ", "))
	}
	return out, nil
}

// ACLWords has the arguments and flags of grant and revoke.
type ACLWords struct {
	// Words has a user, operations, a type of resource and, except for the cluster, the resource's
	// name.
	Words                 []string
	Deny, Create, Literal bool
	Host, Group           string
	IsForm                bool // the words are from the console, so errors name its fields instead of flags
}

// ACLs returns the ACLs that the arguments and flags stand for.
func (w ACLWords) ACLs() ([]access.ACL, error) {
	resource, err := ResourceOf(w.Words[2:])
	if err != nil {
		return nil, err
	}
	what := strings.Split(strings.ToLower(w.Words[1]), ",")
	for i := range what {
		what[i] = strings.TrimSpace(what[i])
	}
	host, group, groupAdvice := "--host", "--group", "--group NAME, or --group '*'"
	if w.IsForm {
		host, group, groupAdvice = "the client's IP", "a group", "its name, or *"
	}
	switch {
	case w.Create && !slices.Contains(what, produceWord):
		return nil, errors.New("--create goes with produce; otherwise name the operation create")
	case w.Group != "" && !slices.Contains(what, consumeWord):
		return nil, errors.New(group + " goes with consume; rules for a group alone end with: group NAME")
	}
	template := access.ACL{Principal: PrincipalOf(w.Words[0]), Deny: w.Deny, Host: access.AnyHost}
	if w.Host != "" && w.Host != access.AnyHost {
		if template.Host, err = ParseHost(host, w.Host, true); err != nil {
			return nil, err
		}
	}
	var out []access.ACL
	add := func(target auth.Resource, operations ...auth.Operation) {
		a := template
		a.Type, a.Name = target.Type, target.Name
		if prefix, ok := strings.CutSuffix(target.Name, "*"); ok && prefix != "" && !w.Literal {
			a.Name, a.Prefix = prefix, true
		}
		for _, a.Operation = range operations {
			if !slices.Contains(out, a) {
				out = append(out, a)
			}
		}
	}
	for _, word := range what {
		if (word == produceWord || word == consumeWord) && resource.Type != auth.Topic {
			return nil, fmt.Errorf("%s goes with a topic: %[1]s topic NAME", word)
		}
		switch word {
		case produceWord:
			add(resource, auth.Write, auth.Describe)
			if w.Create {
				add(resource, auth.Create)
			}
		case consumeWord:
			if w.Group == "" {
				return nil, fmt.Errorf("consume as which group? Give %s for every one", groupAdvice)
			}
			add(resource, auth.Read, auth.Describe)
			add(auth.Resource{Type: auth.Group, Name: w.Group}, auth.Read)
		default:
			var shorthands []string
			if resource.Type == auth.Topic {
				shorthands = []string{produceWord, consumeWord}
			}
			operations, err := OperationsOf(word, resource.Type, shorthands...)
			if err != nil {
				return nil, err
			}
			add(resource, operations...)
		}
	}
	return out, nil
}

// ParseHost returns an address in the form in which brokers compare it. If mayBeNetwork is true,
// the text may also be a network, which is returned unchanged. Errors begin with name.
func ParseHost(name, text string, mayBeNetwork bool) (string, error) {
	if address, err := netip.ParseAddr(text); err == nil {
		return address.String(), nil
	}
	if _, err := netip.ParsePrefix(text); err == nil && mayBeNetwork {
		return text, nil
	}
	if mayBeNetwork {
		return "", fmt.Errorf("%s %s: want an IP address or a network such as 10.0.0.0/8; brokers know no names of hosts", name, text)
	}
	return "", fmt.Errorf("%s %s: want an IP address", name, text)
}
