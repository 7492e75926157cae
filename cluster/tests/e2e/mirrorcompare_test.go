package e2e

import (
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file compares two clusters through Kafka's protocol alone, without the mirror's own checks.

// recordSummary is all that a consumer learns about a record or a marker, except its leader epoch.
type recordSummary struct {
	offset, timestamp, producerID int64
	producerEpoch                 int16
	codec                         uint8
	timestampType                 int8
	isTransactional, isMarker     bool
	key, text                     string // text has the first 80 bytes of the value
	size                          int    // of the value; -1 for a tombstone
	checksum                      uint32 // of the value and the headers
}

func summarize(r *kgo.Record) recordSummary {
	a := r.Attrs // not all of them: a cleaner sets the bit for the delete horizon
	s := recordSummary{r.Offset, r.Timestamp.UnixMilli(), r.ProducerID, r.ProducerEpoch, a.CompressionType(), a.TimestampType(), a.IsTransactional(), a.IsControl(),
		string(r.Key), string(r.Value[:min(80, len(r.Value))]), len(r.Value), crc32.ChecksumIEEE(r.Value)}
	if r.Value == nil {
		s.size = -1
	}
	for _, h := range r.Headers {
		s.checksum = crc32.Update(s.checksum, crc32.IEEETable, append([]byte(h.Key), h.Value...))
	}
	return s
}

// readPartition returns the committed records of a partition, or else all records and markers.
func readPartition(t *testing.T, c *kgo.Client, topic string, partition int32, onlyCommitted bool) (out []recordSummary) {
	ctx, admin, decompressor := t.Context(), kadm.NewClient(c), kgo.DefaultDecompressor()
	eventually(t, fmt.Sprintf("%s/%d is read", topic, partition), func() error {
		out = nil
		topics, err := admin.ListTopics(ctx, topic)
		starts, startErr := admin.ListStartOffsets(ctx, topic)
		if err := errors.Join(err, topics.Error(), startErr, starts.Error()); err != nil {
			return err
		}
		o := kgo.ProcessFetchPartitionOpts{Offset: starts[topic][partition].Offset, KeepControlRecords: !onlyCommitted}
		for {
			p, request := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, o.Offset, 4<<20
			request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			if onlyCommitted {
				request.IsolationLevel, o.IsolationLevel = 1, kgo.ReadCommitted()
			}
			response, err := request.RequestWith(ctx, c.Broker(int(topics[topic].Partitions[partition].Leader)))
			if err != nil || response.ErrorCode != 0 {
				return fmt.Errorf("fetch: %v, %+v", err, response)
			}
			fetched, next := kgo.ProcessFetchPartition(o, &response.Topics[0].Partitions[0], decompressor, nil)
			for _, r := range fetched.Records {
				out = append(out, summarize(r))
			}
			end := fetched.HighWatermark
			if onlyCommitted {
				end = fetched.LastStableOffset
			}
			if fetched.Err != nil || next >= end {
				return fetched.Err
			} else if next == o.Offset {
				return fmt.Errorf("no records at offset %d, although the log ends at %d", next, end)
			}
			o.Offset = next
		}
	})
	return out
}

// newestByKey returns the newest record of each key that is not deleted.
func newestByKey(records []recordSummary) map[string]recordSummary {
	out := map[string]recordSummary{}
	for _, r := range records {
		if out[r.key] = r; r.size < 0 {
			delete(out, r.key)
		}
	}
	return out
}

// compareMaps reports the entries of the source that the copy lacks or has with another value.
func compareMaps[K, V comparable](t *testing.T, what string, source, copied map[K]V) {
	t.Helper()
	var wrong []string
	for key, want := range source {
		if got, ok := copied[key]; !ok || got != want {
			wrong = append(wrong, fmt.Sprintf("%v is %+v (present: %t), want %+v", key, got, ok, want))
		}
	}
	if slices.Sort(wrong); len(wrong) > 0 || len(source) == 0 {
		t.Errorf("%s: %d of %d differ from the source:\n%s", what, len(wrong), len(source), strings.Join(wrong[:min(len(wrong), 20)], "\n"))
	}
}

// compareRecords compares all partitions of the source with their copies.
func compareRecords(t *testing.T, source, target *kgo.Client, topics kadm.TopicDetails) {
	var records, bytes, aborted, cleaned int
	codecs := map[uint8]bool{}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		name := fmt.Sprintf("%s/%d", p.Topic, p.Partition)
		want, got := readPartition(t, source, p.Topic, p.Partition, false), readPartition(t, target, p.Topic, p.Partition, false)
		isTransactional, uncommitted := false, 0
		for _, r := range want {
			codecs[r.codec], isTransactional = true, isTransactional || r.isTransactional
			if !r.isMarker {
				records, bytes, uncommitted = records+1, bytes+max(r.size, 0), uncommitted+1
			}
		}
		isCompacted := strings.HasPrefix(p.Topic, "table-") || strings.HasSuffix(p.Topic, "-changelog")
		compare := func(what string, isTable bool) {
			switch {
			case isCompacted: // each cluster cleans its own logs
				if isTable && !maps.Equal(newestByKey(want), newestByKey(got)) {
					t.Errorf("%s: the newest records of the keys are %+v, want %+v", name, newestByKey(got), newestByKey(want))
				}
				for _, r := range got {
					if i, ok := slices.BinarySearchFunc(want, r.offset, func(w recordSummary, offset int64) int { return int(w.offset - offset) }); ok && want[i] != r {
						t.Fatalf("%s has %+v, want %+v", name, r, want[i])
					}
				}
			case strings.HasSuffix(p.Topic, "-repartition"): // Streams trims it, and the mirror deletes nothing
				if len(want) == 0 {
					return
				}
				got = slices.DeleteFunc(got, func(r recordSummary) bool { return r.offset < want[0].offset })
				fallthrough
			default:
				i := 0
				for i < min(len(want), len(got)) && want[i] == got[i] {
					i++
				}
				if i < max(len(want), len(got)) {
					t.Errorf("%s has %d %s, want %d; the first that differs is %+v, want %+v", name, len(got), what, len(want), got[i:min(i+1, len(got))], want[i:min(i+1, len(want))])
				}
			}
		}
		compare("records and markers", !isTransactional)
		if isCompacted && len(got) > 0 {
			cleaned += int(got[len(got)-1].offset) + 1 - len(got)
		}
		if isTransactional {
			want, got = readPartition(t, source, p.Topic, p.Partition, true), readPartition(t, target, p.Topic, p.Partition, true)
			aborted += uncommitted - len(want)
			compare("committed records", true)
		}
	})
	t.Logf("compared %d records with %d MB in %d topics; %d are aborted, and compaction has removed %d more", records, bytes/1e6, len(topics), aborted, cleaned)
	if len(codecs) != len(mirrorCodecs) || aborted == 0 || cleaned == 0 {
		t.Errorf("the records have the codecs %v; want all, and aborted records, and gaps from compaction", codecs)
	}
}

// describeCluster returns the offsets, settings, ACLs and quotas of a cluster, by kind and name.
func describeCluster(t *testing.T, admin *kadm.Client, topics []string) (all map[string]map[string]string) {
	ctx := t.Context()
	eventually(t, "the cluster is described", func() error {
		all = map[string]map[string]string{"log starts": {}, "log ends": {}, "last stable offsets": {}, "group offsets": {}, "settings": {}, "ACLs": {}, "quotas": {}}
		starts, startErr := admin.ListStartOffsets(ctx, slices.DeleteFunc(slices.Clone(topics), func(s string) bool { return strings.HasSuffix(s, "-repartition") })...)
		ends, endErr := admin.ListEndOffsets(ctx, topics...)
		stable, stableErr := admin.ListCommittedOffsets(ctx, topics...)
		groups, groupErr := admin.ListGroups(ctx)
		configs, configErr := admin.DescribeTopicConfigs(ctx, topics...)
		quotas, quotaErr := admin.DescribeClientQuotas(ctx, false, nil)
		acls, aclErr := admin.DescribeACLs(ctx, kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow().AllowHosts().Deny().DenyHosts())
		errs := []error{startErr, endErr, stableErr, groupErr, configErr, quotaErr, aclErr, starts.Error(), ends.Error(), stable.Error()}
		for kind, offsets := range map[string]kadm.ListedOffsets{"log starts": starts, "log ends": ends, "last stable offsets": stable} {
			offsets.Each(func(o kadm.ListedOffset) { all[kind][fmt.Sprint(o.Topic, "/", o.Partition)] = fmt.Sprint(o.Offset) })
		}
		for group := range groups {
			offsets, err := admin.FetchOffsets(ctx, group)
			errs = append(errs, err, offsets.Error())
			offsets.Each(func(o kadm.OffsetResponse) {
				all["group offsets"][fmt.Sprint(group, " ", o.Topic, "/", o.Partition)] = fmt.Sprintf("%d %q", o.At, o.Metadata)
			})
		}
		for _, topic := range configs {
			errs = append(errs, topic.Err)
			for _, c := range topic.Configs {
				if c.Source != kmsg.ConfigSourceDefaultConfig || c.Key == "retention.ms" { // Kafka reports log.retention.hours as a default
					all["settings"][topic.Name+" "+c.Key] = c.MaybeValue()
				} else {
					all["settings"]["default "+topic.Name+" "+c.Key] = c.MaybeValue()
				}
			}
		}
		for _, result := range acls {
			errs = append(errs, result.Err)
			for _, acl := range result.Described {
				all["ACLs"][fmt.Sprint(acl)] = ""
			}
		}
		for _, q := range quotas {
			slices.SortFunc(q.Entity, func(a, b kadm.ClientQuotaEntityComponent) int { return strings.Compare(a.Type, b.Type) })
			for _, v := range q.Values {
				all["quotas"][q.Entity.String()+" "+v.Key] = fmt.Sprint(v.Value)
			}
		}
		return errors.Join(errs...)
	})
	return all
}

// compareClusters checks that the target has all that the source has.
func compareClusters(t *testing.T, source, target *kgo.Client) {
	topics, err := kadm.NewClient(source).ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want, got := describeCluster(t, kadm.NewClient(source), topics.Names()), describeCluster(t, kadm.NewClient(target), topics.Names())
	// Kafka's defaults depend on its version. A setting that the source has changed may be a default here.
	maps.DeleteFunc(want["settings"], func(name, _ string) bool { return strings.HasPrefix(name, "default ") })
	for name, value := range maps.Clone(got["settings"]) {
		got["settings"][strings.TrimPrefix(name, "default ")] = value
	}
	for _, kind := range slices.Sorted(maps.Keys(want)) {
		compareMaps(t, kind, want[kind], got[kind])
		t.Logf("compared %d %s", len(want[kind]), kind)
	}
	compareMaps(t, "group offsets that only the target has", got["group offsets"], want["group offsets"])
	compareRecords(t, source, target, topics)
}
