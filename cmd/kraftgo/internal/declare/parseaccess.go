package declare

import (
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

// This file reads users, ACLs and quotas.

var bothMechanisms = []string{access.ScramSHA256, access.ScramSHA512}

func (p *parser) parseUser(n *yaml.Node) {
	name, fields := p.entry(n, "user", "passwordFile", "passwordVariable", "mechanisms", "iterations", "delete")
	if name == "" {
		return
	}
	u := user{at: p.at(n), passwordAt: p.at(n), name: name, isDeleted: p.isDeleted(fields), iterations: map[string]int32{}}
	if strings.HasPrefix(name, "User:") {
		p.fail(u.at, "the name of a user has no User: before it")
	} else if err := syntax.CheckUserName(name); err != nil && !u.isDeleted {
		p.fail(u.at, "%v", err)
	}
	switch file, variable := fields["passwordFile"], fields["passwordVariable"]; {
	case file != nil && variable != nil:
		p.fail(p.at(variable), "passwordFile and passwordVariable: give one")
	case file != nil:
		u.passwordAt, u.passwordFile = p.at(file), p.name(file, "passwordFile")
		if u.passwordFile != "" && !filepath.IsAbs(u.passwordFile) {
			u.passwordFile = filepath.Join(p.dir, u.passwordFile)
		}
	case variable != nil:
		u.passwordAt, u.passwordVariable = p.at(variable), p.name(variable, "passwordVariable")
	}
	if list := fields["mechanisms"]; list != nil {
		for _, word := range p.words(list, "mechanisms") {
			u.mechanisms = append(u.mechanisms, p.mechanism(list, word))
		}
		slices.Sort(u.mechanisms)
		if u.mechanisms = slices.Compact(u.mechanisms); len(u.mechanisms) == 0 {
			p.fail(p.at(list), "mechanisms is empty; want %s", strings.Join(bothMechanisms, ", "))
		}
	}
	iterations := func(n *yaml.Node) int32 {
		return int32(p.count(n, "iterations", access.MinIterations, access.MaxIterations).n)
	}
	if value := fields["iterations"]; value != nil && value.Kind == yaml.MappingNode {
		for _, entry := range p.pairs(value, "iterations") {
			u.iterations[p.mechanism(entry.key, entry.key.Value)] = iterations(entry.value)
		}
	} else if value != nil {
		for _, mechanism := range bothMechanisms {
			u.iterations[mechanism] = iterations(value)
		}
	}
	p.state.users = append(p.state.users, u)
}

func (p *parser) mechanism(n *yaml.Node, word string) string {
	if !slices.Contains(bothMechanisms, strings.ToUpper(word)) {
		p.fail(p.at(n), "no mechanism %q; want %s", word, strings.Join(bothMechanisms, " or "))
	}
	return strings.ToUpper(word)
}

// resourceKeys are the keys of an ACL that name its resource.
var (
	resourceKeys  = []string{"topic", "group", "cluster", "transactionalId", "delegationToken", "tokensOf"}
	resourceTypes = []auth.ResourceType{auth.Topic, auth.Group, auth.Cluster, auth.TransactionalID, auth.DelegationToken, auth.UserResource}
)

// oneOf returns which of some keys an ACL has. It returns "" unless there is exactly one.
func (p *parser) oneOf(n *yaml.Node, fields map[string]*yaml.Node, keys ...string) string {
	found := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return fields[key] == nil })
	switch len(found) {
	case 1:
		return found[0]
	case 0:
		p.fail(p.at(n), "this ACL needs one of the keys %s", strings.Join(keys, ", "))
	default:
		p.fail(p.at(n), "this ACL has %s; write an entry for each", strings.Join(found, " and "))
	}
	return ""
}

func (p *parser) parseACL(n *yaml.Node) {
	fields := p.fields(n, "an ACL", slices.Concat([]string{"user", "principal", "allow", "deny"}, resourceKeys, []string{"literal", "host"})...)
	if fields == nil {
		return
	}
	who, permission, resource := p.oneOf(n, fields, "user", "principal"), p.oneOf(n, fields, "allow", "deny"), p.oneOf(n, fields, resourceKeys...)
	if who == "" || permission == "" || resource == "" {
		return
	}
	a := access.ACL{
		Principal: p.name(fields[who], who), Deny: permission == "deny", Host: access.AnyHost,
		Type: resourceTypes[slices.Index(resourceKeys, resource)], Name: p.name(fields[resource], resource),
	}
	if who == "user" {
		a.Principal = syntax.PrincipalOf(a.Principal)
	} else if !strings.Contains(a.Principal, ":") {
		p.fail(p.at(fields[who]), "principal: want TYPE:NAME, such as User:alice")
	}
	isLiteral := p.isTrue(fields, "literal")
	if prefix, ok := strings.CutSuffix(a.Name, "*"); ok && prefix != "" && !isLiteral {
		a.Name, a.Prefix = prefix, true
	}
	if a.Type == auth.Cluster {
		if isOn, _ := parseBool(a.Name); !isOn && a.Name != auth.ClusterResource.Name {
			p.fail(p.at(fields[resource]), "there is one cluster, without a name: write cluster: true")
		}
		a.Name = auth.ClusterResource.Name
	}
	if host := fields["host"]; host != nil {
		a.Host = p.name(host, "host")
	}
	words := p.words(fields[permission], permission)
	if len(words) == 0 {
		p.fail(p.at(fields[permission]), "%s has no operation", permission)
	}
	for _, word := range words {
		// Brokers store any operation for any type of resource, so an export may have any.
		var ok bool
		if a.Operation, ok = auth.ParseOperation(word); ok && a.Operation != auth.OpAny {
			p.state.acls = append(p.state.acls, acl{p.at(n), a})
		} else if _, err := syntax.OperationsOf(word, a.Type); err != nil {
			p.fail(p.at(fields[permission]), "%v", err)
		} else {
			p.fail(p.at(fields[permission]), "%q: want one operation in each element of the list", word)
		}
	}
}

// entityKeys are the keys that say which clients a quota is for.
var entityKeys = []struct{ part, named, byDefault string }{
	{access.QuotaUser, "user", "defaultUser"}, {access.QuotaClientID, "clientId", "defaultClientId"}, {access.QuotaAddress, "address", "defaultAddress"},
}

func (p *parser) parseQuota(n *yaml.Node) {
	var clientKeys, rateKeys []string
	for _, k := range entityKeys {
		clientKeys = append(clientKeys, k.named, k.byDefault)
	}
	for _, k := range syntax.QuotaKinds {
		rateKeys = append(rateKeys, quotaKey(k))
	}
	fields := p.fields(n, "a quota", slices.Concat(clientKeys, rateKeys)...)
	if fields == nil {
		return
	}
	q := quota{p.at(n), access.Quotas{Entity: p.quotaEntity(fields), Values: map[string]float64{}}}
	if _, hasAddress := q.Entity[access.QuotaAddress]; len(q.Entity) == 0 || hasAddress && len(q.Entity) > 1 {
		p.fail(q.at, "for whom is this quota? Give user, clientId or both, or address; or defaultUser, defaultClientId or defaultAddress in their place")
		return
	}
	for _, k := range syntax.QuotaKinds {
		key := quotaKey(k)
		if fields[key] == nil {
			continue
		}
		text, ok := p.text(fields[key], key)
		var err error
		if q.Values[k.Key], err = parseQuota(k, text); ok && err != nil {
			p.fail(p.at(fields[key]), "%s: %v", key, err)
		}
		if syntax.CheckQuotaFlag(k, q.Entity) != nil {
			p.fail(p.at(fields[key]), "%s does not go with these clients: an address has only connections, and users and client ids have only the others", key)
		}
	}
	if len(q.Values) == 0 {
		p.fail(q.at, "this quota has no limit; want %s", strings.Join(rateKeys, ", "))
	}
	if p.define(q.at, "the quota of "+entityID(q.Entity)) {
		p.state.quotas = append(p.state.quotas, q)
	}
}

func (p *parser) quotaEntity(fields map[string]*yaml.Node) access.QuotaEntity {
	out := access.QuotaEntity{}
	for _, k := range entityKeys {
		switch n, isDefault := fields[k.named], p.isTrue(fields, k.byDefault); {
		case n != nil && isDefault:
			p.fail(p.at(n), "%s and %s: give one", k.named, k.byDefault)
			out[k.part] = nil
		case isDefault:
			out[k.part] = nil
		case n != nil:
			name, _ := p.text(n, k.named)
			out[k.part] = &name
		}
	}
	return out
}
