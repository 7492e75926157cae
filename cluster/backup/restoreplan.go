package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// restoreNote says in the metadata that the cluster is being restored.
type restoreNote struct {
	Address    string            `json:"address"`
	Point      bucket.PointName  `json:"point"`
	Nodes      int               `json:"nodes"`
	Protection datadir.LastStart `json:"protection"`
	IsTakeOver bool              `json:"takeOver,omitempty"`
	IsPlaced   bool              `json:"placed,omitempty"` // the topics exist
	Scope      restoreScope      `json:"scope,omitzero"`
}

// Start is how the node that is to be restored was started.
type Start struct {
	Settings  map[string]string
	Listeners []datadir.LastListener
	IsSecure  bool // the node has the authority or the certificate of a secure cluster
}

func openSource(n *Node, address string) (*bucket.Bucket, error) {
	keyFile := n.Settings.StaticText(config.BucketKeyFile)
	if keyFile == "" {
		return nil, fmt.Errorf("the cluster is restored from %s, and this node needs the key for that: give --bucket-key-file. A node that has just joined goes on with 'kraftgo start'", address)
	}
	return n.Open(address, keyFile)
}

// PlanRestore returns the records with which a founder begins the restore that its settings ask for.
func PlanRestore(ctx context.Context, n Node, start Start) ([]metadata.Record, error) {
	b, err := openSource(&n, n.Settings.StaticText(config.RestoreURL))
	if err != nil {
		return nil, err
	}
	b = b.Retrying(bucket.Briefly)
	var at time.Time
	if text := n.Settings.StaticText(config.RestoreTime); text != "" {
		if at, err = time.Parse(time.RFC3339, text); err != nil {
			return nil, fmt.Errorf("%s=%s: want a time such as 2026-12-27T10:00:00Z", config.RestoreTime, text)
		}
	}
	p, err := b.Choose(ctx, n.Settings.StaticText(config.RestorePoint), at)
	if err != nil {
		return nil, err
	}
	content, err := ReadContent(ctx, b, p)
	if err != nil {
		return nil, err
	}
	if _, err := b.Table(ctx, p); err != nil {
		return nil, err
	}
	if err := checkProtection(content.Protection, start); err != nil {
		return nil, err
	}
	if start.IsSecure { // the founder gives the administrator a new password, for one mechanism
		content.Records = slices.DeleteFunc(content.Records, func(r metadata.Record) bool {
			c, ok := r.(*metadata.Credential)
			return ok && c.User == "admin"
		})
	}
	note := restoreNote{Address: b.Address, Point: p.Name, Nodes: int(n.Settings.StaticInt(config.RestoreNodes)), Protection: content.Protection}
	if note.IsTakeOver = strings.EqualFold(n.Settings.StaticText(config.RestoreTakeOver), "true"); note.IsTakeOver {
		if err := checkTakesOver(&n, b.Address); err != nil {
			return nil, err
		}
	}
	note.Scope = readScope(n.Settings)
	if err := note.Scope.check(content.Records, note.IsTakeOver); err != nil {
		return nil, err
	}
	if empty := note.Scope.emptyTopics(content.Records); empty != nil {
		n.Log.Warn("the topics that were not chosen are restored without their records", "count", len(empty), "topics", strings.Join(empty[:min(len(empty), maxListed)], ","))
	}
	n.Log.Info("restoring the cluster", "bucket", b.Address, "point", p.Name.Number, "time", p.Name.At(), "kind", p.Name.Kind(), "partitions", p.Partitions, "nodes", note.Nodes)
	return append(control.BeginRestore(content.Records), setNote(nil, restoreKey, note)...), nil
}

// checkTakesOver returns an error unless the backup of a node goes to an address.
func checkTakesOver(n *Node, address string) error {
	if b, err := (&Service{Node: *n}).openBucket(); err != nil || b.Address != address {
		return fmt.Errorf("the cluster takes over the backup at %s: give every node that address with --bucket", address)
	}
	return nil
}

// checkProtection returns an error if a node is less protected than the original, and not on purpose.
func checkProtection(original datadir.LastStart, s Start) error {
	if original.IsSecure && !s.IsSecure {
		return errors.New("the backup is of a cluster that was founded with --secure: give --secure to the restore too. It makes a new authority, and a new password for the administrator")
	}
	isGiven := func(name string) bool { _, ok := s.Settings[name]; return ok }
	var flags []string
	for _, name := range slices.Sorted(maps.Keys(original.Settings)) {
		i := slices.IndexFunc(config.Protectives, func(p config.Protective) bool { return slices.Contains(p.Names, name) })
		switch {
		case name == control.ACLsSetting && original.IsSecure: // the metadata has it
		case i >= 0 && (!config.Protectives[i].IsSafer(original.Settings, s.Settings) || slices.ContainsFunc(config.Protectives[i].Names, isGiven)):
		case i < 0 && (isGiven(name) || isOfAbsentListener(name, s.Listeners)):
		default:
			flags = append(flags, "--set "+escape.Word(name+"="+original.Settings[name]))
		}
	}
	var errs []error
	if flags != nil {
		errs = append(errs, fmt.Errorf("the original had settings that protect records or restrict clients, and this node lacks them. Give these, or other values on purpose: %s", strings.Join(flags, " ")))
	}
	lacksLogin := func(l datadir.LastListener) bool { return !strings.HasPrefix(l.Protocol, "SASL_") }
	lacksTLS := func(l datadir.LastListener) bool { return !strings.HasSuffix(l.Protocol, "SSL") }
	for _, l := range s.Listeners {
		isWeaker := lacksLogin(l) && !slices.ContainsFunc(original.Listeners, lacksLogin) || lacksTLS(l) && !slices.ContainsFunc(original.Listeners, lacksTLS)
		isNamed := strings.Contains(strings.ToUpper(s.Settings["listeners"]), strings.ToUpper(l.Name)+"://")
		if isWeaker && !isNamed && len(original.Listeners) > 0 {
			errs = append(errs, fmt.Errorf("the original had a listener with the protocol %s, and this node's is %s. Name the protocol that you want, as in --client %[1]s://HOST:PORT", original.Listeners[0].Protocol, l.Protocol))
		}
	}
	return errors.Join(errs...)
}

// isOfAbsentListener reports whether a setting is for one listener, which this node does not have.
func isOfAbsentListener(setting string, listeners []datadir.LastListener) bool {
	rest, ok := strings.CutPrefix(setting, "listener.name.")
	return ok && !slices.ContainsFunc(listeners, func(l datadir.LastListener) bool {
		return strings.HasPrefix(strings.ToLower(rest), strings.ToLower(l.Name)+".")
	})
}
