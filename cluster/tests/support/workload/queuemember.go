package workload

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// The first four actions are those of the protocol.
const (
	gap int8 = iota
	accept
	release
	reject
	ignore  // the lock runs out
	corrupt // the batch is damaged, and is released
)

// queueMember is a member of the share group. It sends the requests itself, since the rules need to know
// which broker has answered, and when.
type queueMember struct {
	*Workload
	id       string
	random   *rand.Rand
	client   *kgo.Client
	epoch    int32
	sessions map[int32]*shareSession // by broker
	isWide   bool                    // its sessions are large enough to park
}

// widePadding is how many partitions that do not exist make a session wide.
const widePadding = 16

type shareSession struct {
	epoch      int32
	partitions map[partitionName]leader
	held       []*delivery
}

type leader struct {
	kmsg.MetadataResponseTopicPartition
	topicID [16]byte
}

// runMembers runs one member after the other, until ctx ends. Half of them die without a word.
func (w *Workload) runMembers(ctx context.Context, random *rand.Rand) {
	for ctx.Err() == nil {
		c, err := w.newClient(kgo.RequestRetries(0))
		if err != nil {
			w.report(ruleRecovers, "share group", "%v", err)
			return
		}
		m := &queueMember{Workload: w, id: fmt.Sprint("m", random.Uint32()), random: random, client: c, sessions: map[int32]*shareSession{}, isWide: random.IntN(2) == 0}
		for end := time.Now().Add(milliseconds(random, 3000, 15000)); time.Now().Before(end) && backoff.Sleep(ctx, m.pause()); {
			m.work(ctx)
		}
		for _, s := range m.sessions {
			m.answer(s.held, false)
		}
		if random.IntN(2) == 0 || ctx.Err() != nil {
			m.epoch = -1
			m.heartbeat(context.Background())
		}
		c.Close()
	}
}

// pause returns the time until a member's next fetches. At the end it hurries: in an ordered queue, each round
// finishes only one record of a hot key, which may have hundreds.
func (m *queueMember) pause() time.Duration {
	m.queue.mu.Lock()
	defer m.queue.mu.Unlock()
	if m.queue.isFinal && m.options.OrdersQueue {
		return 10 * time.Millisecond
	}
	return milliseconds(m.random, 50, 500)
}

func (m *queueMember) heartbeat(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request := kmsg.ShareGroupHeartbeatRequest{GroupID: ShareGroup, MemberID: m.id, MemberEpoch: m.epoch, SubscribedTopicNames: queueTopics}
	if response, err := request.RequestWith(ctx, m.client); err == nil {
		m.epoch = response.MemberEpoch
	}
}

// leadersOf returns the leaders of the partitions of some topics.
func (w *Workload) leadersOf(ctx context.Context, from kmsg.Requestor, topics ...string) (map[partitionName]leader, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	leaders := map[partitionName]leader{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			leaders[partitionName{*t.Topic, p.Partition}] = leader{p, t.TopicID}
		}
	}
	return leaders, nil
}

// work fetches once from each leader. It fetches all partitions, and not only the assigned ones, so that the
// members compete. It believes any broker's metadata, and so also comes to leaders that were replaced.
func (m *queueMember) work(ctx context.Context) {
	m.heartbeat(ctx)
	leaders, _ := m.leadersOf(ctx, m.client, queueTopics...)
	for _, broker := range m.brokers() {
		led := maps.Clone(leaders)
		maps.DeleteFunc(led, func(_ partitionName, l leader) bool { return l.Leader != broker })
		if m.sessions[broker] == nil {
			m.sessions[broker] = &shareSession{}
		}
		if s := m.sessions[broker]; len(led)+len(s.held) > 0 && !m.fetch(ctx, broker, s, led) {
			m.answer(s.held, false)
			delete(m.sessions, broker)
		}
	}
}

// answer notes that the locks of deliveries may end now. It returns those that were given to another before.
func (m *queueMember) answer(held []*delivery, isSent bool) (taken []*delivery) {
	m.queue.mu.Lock()
	defer m.queue.mu.Unlock()
	for _, d := range held {
		if d.isAnswered = true; d.wasTaken {
			taken = append(taken, d)
		}
		d.isGivenBack = d.isGivenBack || isSent && d.action != ignore
		if isSent && d.action == accept {
			m.queue.fates[d.offsetName].mayBeAccepted = true
		}
	}
	return taken
}

// fetch answers what a session holds, and gets new records. It reports whether the session goes on.
func (m *queueMember) fetch(ctx context.Context, broker int32, s *shareSession, led map[partitionName]leader) bool {
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch = new(ShareGroup), &m.id, s.epoch
	request.MaxWaitMillis, request.MaxRecords, request.BatchSize, request.ShareAcquireMode = int32(min(m.pause().Milliseconds(), 50)), 1+m.random.Int32N(60), 10, int8(m.random.IntN(2))
	all, topics := map[partitionName]leader{}, map[[16]byte]string{}
	maps.Copy(all, led)
	for name, l := range s.partitions {
		if _, ok := led[name]; !ok {
			all[name] = l
			request.ForgottenTopicsData = append(request.ForgottenTopicsData, kmsg.ShareFetchRequestForgottenTopicsData{TopicID: l.topicID, Partitions: []int32{name.number}})
		}
	}
	for name, l := range all {
		p := kmsg.ShareFetchRequestTopicPartition{Partition: name.number}
		for _, d := range s.held {
			if action := d.action; d.partitionName == name && action != ignore {
				if action == corrupt {
					action = release
				}
				p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: d.offset, LastOffset: d.offset, AcknowledgeTypes: []int8{action}})
			}
		}
		topics[l.topicID] = name.topic
		if _, isKnown := s.partitions[name]; !isKnown || !m.isWide || len(p.AcknowledgementBatches) > 0 { // to name it wakes it
			request.Topics = append(request.Topics, kmsg.ShareFetchRequestTopic{TopicID: l.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}})
		}
	}
	for i := int32(1); i <= widePadding && m.isWide && s.epoch == 0; i++ {
		request.Topics = append(request.Topics, kmsg.ShareFetchRequestTopic{TopicID: m.eventsID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: i}}})
	}
	// The broker's metadata may be older than that of the broker which has named it as the leader.
	own, _ := m.leadersOf(ctx, m.client.Broker(int(broker)), queueTopics...)
	answered, sentAt := s.held, time.Now()
	taken := m.answer(answered, true)
	bounded, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := request.RequestWith(bounded, m.client.Broker(int(broker)))
	if s.held = nil; err != nil || response.ErrorCode != 0 {
		return false
	}
	s.epoch, s.partitions = s.epoch+1, led
	for _, t := range response.Topics {
		for i := range t.Partitions {
			p, name := &t.Partitions[i], partitionName{topics[t.TopicID], t.Partitions[i].Partition}
			if kerr.ErrorForCode(p.AcknowledgeErrorCode) == nil {
				m.confirm(name, answered)
			}
			s.held = append(s.held, m.receive(p, delivery{offsetName: offsetName{partitionName: name}, broker: broker, leaderEpoch: epochOf(own, name), sentAt: sentAt, receivedAt: time.Now()})...)
		}
	}
	// The session has lasted since these deliveries. So only a new leader epoch can have ended their locks.
	for _, d := range taken {
		if now, err := m.leadersOf(ctx, m.client.Broker(int(broker)), d.topic); err == nil && now[d.partitionName].LeaderEpoch == d.leaderEpoch {
			m.report(ruleShareLocks, d.partitionName, "broker %d has delivered offset %d again while %s held it since %s", broker, d.offset, m.id, d.sentAt.UTC().Format(timeFormat))
		}
	}
	return true
}

// epochOf returns the leader epoch of a partition, or a number that no metadata has if the partition is not listed.
func epochOf(leaders map[partitionName]leader, name partitionName) int32 {
	if l, ok := leaders[name]; ok {
		return l.LeaderEpoch
	}
	return -2
}

// confirm notes that the actions for a partition have taken effect.
func (m *queueMember) confirm(name partitionName, answered []*delivery) {
	m.queue.mu.Lock()
	defer m.queue.mu.Unlock()
	for _, d := range answered {
		d.isConfirmed = d.isConfirmed || d.partitionName == name && d.isGivenBack
		if f := m.queue.fates[d.offsetName]; d.partitionName == name && (d.action == accept || d.action == reject) {
			f.finishedAt = cmp.Or(f.finishedAt, time.Now())
		}
	}
}

// receive checks the deliveries of a partition, and draws an action for each.
func (m *queueMember) receive(p *kmsg.ShareFetchResponseTopicPartition, template delivery) (held []*delivery) {
	got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}, decompressor, nil)
	for _, r := range p.AcquiredRecords {
		for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
			d := new(template)
			d.offset, d.count = offset, r.DeliveryCount
			i := slices.IndexFunc(got.Records, func(r *kgo.Record) bool { return r.Offset == offset })
			mayBeDamaged := m.damage.mayBeServed(replicaName{d.broker, d.partitionName}, d.sentAt)
			switch {
			case i >= 0:
				d.action = pick(m.random, []int8{accept, accept, accept, accept, accept, accept, accept, accept, accept, accept, accept, release, release, release, reject, ignore})
			case got.Err != nil || mayBeDamaged: // a damaged base offset looks like a gap
				d.action = corrupt
			}
			wrong := m.queue.noteDelivery(d)
			if got.Err != nil && !mayBeDamaged {
				wrong = broken(ruleNoDamage, "the share group gets: %v", got.Err)
			}
			if d.action == gap {
				wrong = broken(ruleShareExists, "broker %d delivers offset %d without a record", d.broker, offset)
			}
			if i >= 0 && !mayBeDamaged {
				wrong = cmp.Or(wrong, m.queue.noteKey(d, got.Records[i].Key))
			}
			m.model.with(d.partitionName, func(p *partition) {
				if r := p.byOffset[offset]; r != nil && i >= 0 && !r.mayBeCommitted() {
					wrong = broken(ruleAborted, "the share group gets %s", r)
				}
			})
			if wrong != nil {
				m.report(wrong.rule, d.partitionName, "%s", wrong.text)
			}
			m.count("deliveries")
			held = append(held, d)
		}
	}
	return held
}
