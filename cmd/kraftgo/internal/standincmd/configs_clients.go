package standincmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file is kafka-configs for users and clients, which have quotas and passwords in place of settings.

var quotaKinds = map[string]string{"user": access.QuotaUser, "client": access.QuotaClientID}

// hasPasswords reports whether the call is about users alone, and not about their default.
func (k *configsCall) hasPasswords() bool {
	return len(k.entities) == 1 && k.entities[0].kind == "user" && !k.entities[0].isDefault
}

func (k *configsCall) alterClients() error {
	quotas := slices.DeleteFunc(slices.Clone(k.changes), func(c operate.SettingChange) bool { return strings.HasPrefix(c.Name, "SCRAM-") })
	switch {
	case len(quotas) == len(k.changes):
		return k.alterQuotas()
	case len(quotas) > 0:
		return errors.New("passwords and quotas cannot change together; call the tool once for each")
	case !k.hasPasswords():
		return errors.New("a password needs --entity-type users with --entity-name, and no client")
	}
	var steps []func() error
	for _, change := range k.changes {
		step, err := k.planPassword(k.entities[0].name, change)
		if err != nil {
			return err
		}
		steps = append(steps, step)
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

var passwordForm = regexp.MustCompile(`^(?:iterations=(\d{1,9}),)?password=(.+)$`)

// planPassword checks a change, and returns the function that makes it. A call with a wrong change must make none.
func (k *configsCall) planPassword(user string, change operate.SettingChange) (func() error, error) {
	if change.Name != "SCRAM-SHA-256" && change.Name != "SCRAM-SHA-512" {
		return nil, fmt.Errorf("there is no mechanism %q: want SCRAM-SHA-256 or SCRAM-SHA-512", change.Name)
	}
	if change.Value == nil {
		return func() error { return access.DeletePassword(k.Ctx, k.Cluster, user, change.Name) }, nil
	}
	parts := passwordForm.FindStringSubmatch(*change.Value)
	if parts == nil {
		return nil, fmt.Errorf("--add-config: want %s=[password=PASSWORD] or %[1]s=[iterations=8192,password=PASSWORD]", change.Name)
	}
	iterations, _ := strconv.Atoi(cmp.Or(parts[1], "4096")) // the pattern matches only digits
	if iterations < access.MinIterations || iterations > access.MaxIterations {
		return nil, fmt.Errorf("iterations=%d: want %d to %d", iterations, access.MinIterations, access.MaxIterations)
	}
	return func() error {
		return access.SetPassword(k.Ctx, k.Cluster, user, parts[2], access.Credential{Mechanism: change.Name, Iterations: int32(iterations)})
	}, nil
}

func (k *configsCall) alterQuotas() error {
	owner := access.QuotaEntity{}
	for _, e := range k.entities {
		owner[quotaKinds[e.kind]] = nil
		if !e.isDefault {
			owner[quotaKinds[e.kind]] = &e.name
		}
	}
	existing, err := k.chosenQuotas()
	if err != nil {
		return err
	}
	added := map[string]float64{}
	var removed []string
	for _, change := range k.changes {
		switch {
		case change.Value != nil:
			if added[change.Name], err = strconv.ParseFloat(*change.Value, 64); err != nil {
				return fmt.Errorf("--add-config: the quota %s needs a number", change.Name)
			}
		case len(existing) == 0 || existing[0].Values[change.Name] == 0:
			return fmt.Errorf("%s has no quota %q; --describe shows those that are set", owner, change.Name)
		default:
			removed = append(removed, change.Name)
		}
	}
	return access.ChangeQuotas(k.Ctx, k.Cluster, owner, added, removed)
}

// chosenQuotas returns the quotas of the call's entities.
func (k *configsCall) chosenQuotas() ([]access.Quotas, error) {
	all, err := access.ListQuotas(k.Ctx, k.Cluster)
	return slices.DeleteFunc(all, func(q access.Quotas) bool {
		return len(q.Entity) != len(k.entities) || slices.ContainsFunc(k.entities, func(e entity) bool { return !e.matches(q.Entity) })
	}), err
}

func (e entity) matches(owner access.QuotaEntity) bool {
	name, hasKind := owner[quotaKinds[e.kind]]
	switch {
	case !hasKind || e.isAll():
		return hasKind
	case e.isDefault:
		return name == nil
	}
	return name != nil && *name == e.name
}

func (k *configsCall) describeClients() error {
	quotas, err := k.chosenQuotas()
	for _, q := range quotas {
		fmt.Fprintln(k.out, escape.Line(quotaLine(q)))
	}
	if err != nil || !k.hasPasswords() {
		return err
	}
	var names []string
	if user := k.entities[0]; !user.isAll() {
		names = []string{user.name}
	}
	users, err := access.Users(k.Ctx, k.Cluster, names...)
	for _, user := range users {
		var pairs []string
		for _, c := range user.Credentials {
			pairs = append(pairs, fmt.Sprint(c.Mechanism, "=iterations=", c.Iterations))
		}
		fmt.Fprintf(k.out, "SCRAM credential configs for user-principal '%s' are %s\n", escape.Line(user.Name), strings.Join(pairs, ", "))
	}
	return err
}

func quotaLine(q access.Quotas) string {
	var owners, pairs []string
	for _, kind := range []struct{ key, word string }{{access.QuotaUser, "user-principal"}, {access.QuotaClientID, "client-id"}} {
		if name, hasKind := q.Entity[kind.key]; name != nil {
			owners = append(owners, kind.word+" '"+*name+"'")
		} else if hasKind {
			owners = append(owners, "the default "+kind.word)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(q.Values)) {
		pairs = append(pairs, name+"="+javaDouble(q.Values[name]))
	}
	return "Quota configs for " + strings.Join(owners, ", ") + " are " + strings.Join(pairs, ", ")
}
