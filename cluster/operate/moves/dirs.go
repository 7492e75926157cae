package moves

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// ReplicaDir is the log directory in which a broker is to keep its replica of a partition.
type ReplicaDir struct {
	operate.TopicPartition
	Broker int32
	Path   string
}

// ReplicaDirs returns the directories in which the replicas of some partitions are, sorted by partition
// and broker. Brokers that do not answer, or do not let this client see their disks, are left out.
func ReplicaDirs(ctx context.Context, c *operate.Client, partitions kadm.TopicsSet) (out []ReplicaDir) {
	ctx, cancel := context.WithTimeout(ctx, operate.ResponseTimeout)
	defer cancel()
	all, _ := c.Admin.DescribeAllLogDirs(ctx, partitions) // has the brokers that did answer
	for _, dirs := range all {
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if !p.IsFuture {
				out = append(out, ReplicaDir{operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}, p.Broker, p.Dir})
			}
		})
	}
	slices.SortFunc(out, func(a, b ReplicaDir) int { return cmp.Or(a.Compare(b.TopicPartition), cmp.Compare(a.Broker, b.Broker)) })
	return out
}

// CheckReplicaDirs returns an error if a broker has no such log directory, or does not answer.
func CheckReplicaDirs(ctx context.Context, c *operate.Client, list []ReplicaDir) error {
	dirs, err := c.LogDirs(ctx)
	if err != nil {
		return err
	}
	paths := map[int32][]string{}
	for _, d := range dirs {
		if d.Err == nil {
			paths[d.Broker] = append(paths[d.Broker], d.Path)
		}
	}
	for _, r := range list {
		switch have := paths[r.Broker]; {
		case have == nil:
			return operate.Refuse("partition %s is to be in a log directory of broker %d, which does not report its directories; start the broker, or write \"any\" in log_dirs", r.TopicPartition, r.Broker)
		case !slices.Contains(have, r.Path):
			return operate.Refuse("partition %s is to be in %s on broker %d, whose working log directories are %s", r.TopicPartition, r.Path, r.Broker, strings.Join(have, ", "))
		}
	}
	return nil
}

// MoveReplicaDirs begins to move replicas to log directories of their brokers. A broker that does not
// have a replica yet will create it in the directory, unless it is restarted first.
func MoveReplicaDirs(ctx context.Context, c *operate.Client, list []ReplicaDir) error {
	byBroker := map[int32]map[operate.TopicPartition]ReplicaDir{}
	for _, r := range list {
		if byBroker[r.Broker] == nil {
			byBroker[r.Broker] = map[operate.TopicPartition]ReplicaDir{}
		}
		byBroker[r.Broker][r.TopicPartition] = r
	}
	var refusals []error
	for _, broker := range slices.Sorted(maps.Keys(byBroker)) {
		var request kadm.AlterReplicaLogDirsReq
		for at, r := range byBroker[broker] {
			request.Add(r.Path, kadm.TopicsSet{at.Topic: {at.Partition: {}}})
		}
		answers, err := c.Admin.AlterBrokerReplicaLogDirs(ctx, broker, request)
		if err != nil {
			return operate.WrapError(fmt.Sprintf("move replicas between the log directories of broker %d", broker), err)
		}
		for _, a := range answers.Sorted() {
			r := byBroker[broker][operate.TopicPartition{Topic: a.Topic, Partition: a.Partition}]
			if a.Err != nil && !errors.Is(a.Err, kerr.ReplicaNotAvailable) {
				refusals = append(refusals, operate.WrapError(fmt.Sprintf("move %s to %s on broker %d", r.TopicPartition, r.Path, broker), a.Err))
			}
		}
	}
	return operate.JoinErrors(refusals)
}

// AwaitReplicaDirs returns when the replicas are in their directories. It begins a move again, once, if
// the broker has forgotten it or has given it up.
func AwaitReplicaDirs(ctx context.Context, c *operate.Client, list []ReplicaDir) error {
	idleChecks := 0 // in a row, at which a replica was neither in its place nor moving
	isRepeated := false
	for list = slices.Clone(list); ; {
		idle, err := checkDirMoves(ctx, c, &list)
		if idleChecks++; err == nil && len(idle) == 0 {
			idleChecks = 0
		}
		switch {
		case len(list) == 0:
			return nil
		case ctx.Err() != nil:
			return operate.Refuse("interrupted: %s %s not in %s yet. %s on",
				plural.Count(len(list), "replica"), plural.Pick(len(list), "is", "are"),
				plural.Pick(len(list), "its log directory", "their log directories"), plural.Pick(len(list), "Its move goes", "Their moves go"))
		case idleChecks > int(maxMismatchTime/checkInterval) && err != nil:
			return err
		case idleChecks > int(maxMismatchTime/checkInterval):
			return operate.Refuse("broker %d does not move %s to %s; its log says why", idle[0].Broker, idle[0].TopicPartition, idle[0].Path)
		case idleChecks == 2 && err == nil && !isRepeated:
			isRepeated = true
			if err := MoveReplicaDirs(ctx, c, idle); err != nil {
				return err
			}
		}
		backoff.Sleep(ctx, checkInterval)
	}
}

// checkDirMoves removes the complete moves from a list, and returns those that are not under way.
func checkDirMoves(ctx context.Context, c *operate.Client, list *[]ReplicaDir) (idle []ReplicaDir, _ error) {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	set := kadm.TopicsSet{}
	for _, r := range *list {
		set.Add(r.Topic, r.Partition)
	}
	all, err := c.Admin.DescribeAllLogDirs(ctx, set)
	if err != nil && len(all) == 0 {
		return nil, operate.WrapError("describe the log directories", err)
	}
	*list = slices.DeleteFunc(*list, func(r ReplicaDir) bool {
		p, ok := all[r.Broker][r.Path].Topics[r.Topic][r.Partition]
		if !ok {
			idle = append(idle, r)
		}
		return ok && !p.IsFuture
	})
	return idle, nil
}
