package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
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
	Settings map[string]string
	IsSecure bool // the node has the authority or the certificate of a secure cluster
	// CheckProtection returns an error if the node is less protected than the original, and not on purpose.
	CheckProtection func(original datadir.LastStart) error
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
	if err == nil {
		_, err = b.Table(ctx, p)
	}
	if bucket.IsLost(err) {
		return nil, fmt.Errorf("point %d cannot be restored: %w. %s", p.Name.Number, err, b.AdviseIntact(ctx, p.Name, err))
	}
	if err != nil {
		return nil, err
	}
	if err := start.CheckProtection(content.Protection); err != nil {
		return nil, err
	}
	if names := settingsLeftBehind(content, start.Settings); len(names) > 0 {
		n.Log.Warn("the original had these settings at its start or on single brokers, and a restore does not carry them over. Give those that you need with --set", "settings", strings.Join(names, ","))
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
	schedules := schedulesIn(content.Records)
	note.Scope.addSchedules(schedules)
	warnOfSchedules(n.Log, schedules, note.Scope, p.Name.IsExact)
	if empty := note.Scope.emptyTopics(content.Records); empty != nil {
		n.Log.Warn("the topics that were not chosen are restored without their records", "count", len(empty), "topics", strings.Join(empty[:min(len(empty), maxListed)], ","))
	}
	if !p.Name.IsExact {
		n.Log.Warn("this point is inconsistent, so "+bucket.LooseRisk, "point", p.Name.Number, "why", strings.Join(p.WhyLoose, "; "))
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
