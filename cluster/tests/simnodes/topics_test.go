//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// recreatedTopic has what the operator knows of a topic that it creates and deletes repeatedly,
// with the same name. If a request gets no response, the operator continues with another name,
// since the request may still take effect much later, for example if the network delays it.
type recreatedTopic struct {
	namesGivenUp int              // how many names were given up
	exists       bool             // the topic exists: its creation was acknowledged, and it was not deleted since
	number       int              // how many topics were created, with any name
	written      int              // how many records were sent to the present topic
	acked        map[int64]string // by offset: the acknowledged values of the present topic, which has one partition
}

func (a *recreatedTopic) name() string { return fmt.Sprintf("recreated-%d", a.namesGivenUp) }

// giveUp changes to another name, since it is not known whether the present topic exists.
func (a *recreatedTopic) giveUp() {
	*a = recreatedTopic{namesGivenUp: a.namesGivenUp + 1, number: a.number}
}

// useRecreatedTopic takes one to five steps. Each creates the topic if it does not exist, and
// otherwise writes to it or deletes it. The result is true if any step was acknowledged.
func useRecreatedTopic(d *dataSimulation) bool {
	o, some := &d.operator, false
	for range 1 + o.random.IntN(5) {
		what, done := "written to", false
		switch {
		case !o.recreated.exists:
			what, done = "created", d.createRecreatedTopic()
		case o.recreated.written > 0 && o.random.IntN(2) == 0:
			what, done = "deleted", d.deleteRecreatedTopic()
		default:
			done = d.writeRecreatedTopic()
		}
		if done {
			o.acknowledged["topic "+what]++
			some = true
		}
	}
	return some
}

// createRecreatedTopic creates the topic, and reports whether that was acknowledged.
func (d *dataSimulation) createRecreatedTopic() bool {
	o := &d.operator
	d.note("operator: create recreated topic %d", o.recreated.number+1)
	ctx, cancel := contextFor(operatorTimeout)
	defer cancel()
	enough := "2"
	r, err := o.client.CreateTopic(ctx, 1, 3, map[string]*string{"min.insync.replicas": &enough}, o.recreated.name())
	if err = errors.Join(err, r.Err); err != nil {
		o.recreated.giveUp() // also after a refusal, since an earlier attempt of the client may have created the topic
		return false
	}
	o.recreated = recreatedTopic{namesGivenUp: o.recreated.namesGivenUp, exists: true, number: o.recreated.number + 1, acked: map[int64]string{}}
	return true
}

// deleteRecreatedTopic deletes the topic, and reports whether that was acknowledged.
func (d *dataSimulation) deleteRecreatedTopic() bool {
	o := &d.operator
	d.note("operator: delete recreated topic %d", o.recreated.number)
	ctx, cancel := contextFor(operatorTimeout)
	defer cancel()
	name := o.recreated.name()
	answers, err := o.client.DeleteTopics(ctx, name)
	if err = errors.Join(err, answers[name].Err); err != nil {
		o.recreated.giveUp() // also if the topic does not exist, since an earlier attempt of the client may have deleted it
		return false
	}
	o.recreated.exists = false
	return true
}

// allHaveRecreatedTopic reports whether the metadata of each running node has the topic that was
// created last. The operator must not write to the topic before, since a node without the topic may
// still lead the deleted topic that had the same name.
func (d *dataSimulation) allHaveRecreatedTopic() bool {
	newest, name := d.newest(), d.operator.recreated.name()
	if newest == nil || newest.Topic(name) == nil {
		return false
	}
	for _, x := range d.nodes {
		if m := x.image(); x.ready() && m != nil && (m.Topic(name) == nil || m.Topic(name).ID != newest.Topic(name).ID) {
			return false
		}
	}
	return true
}

// writeRecreatedTopic writes some records to the topic, each after the response for the one before.
// It reports whether all were acknowledged.
func (d *dataSimulation) writeRecreatedTopic() bool {
	o := &d.operator
	if !d.allHaveRecreatedTopic() {
		return false
	}
	c, err := kgo.NewClient(d.clientOptions(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.RecordDeliveryTimeout(operatorTimeout))...)
	if err != nil {
		d.addFailure("could not create a client: %v", err)
		return false
	}
	defer c.Close()
	ctx, cancel := contextFor(operatorTimeout)
	defer cancel()
	for range 5 + o.random.IntN(20) {
		value := fmt.Sprintf("%d/%d", o.recreated.number, o.recreated.written)
		o.recreated.written++
		r, err := c.ProduceSync(ctx, &kgo.Record{Topic: o.recreated.name(), Value: []byte(value)}).First()
		if err != nil {
			return false
		}
		if other, twice := o.recreated.acked[r.Offset]; twice {
			d.addFailure("the values %s and %s of the recreated topic were both acknowledged at offset %d", other, value, r.Offset)
		}
		o.recreated.acked[r.Offset] = value
	}
	return true
}

// checkRecreatedTopic reads the topic. It must have all records that were acknowledged since it was
// created last, and none of the deleted topics with the same name.
func (d *dataSimulation) checkRecreatedTopic(ctx context.Context) {
	a := d.operator.recreated
	name := a.name()
	topic := d.nodes[0].image().Topic(name)
	switch {
	case a.exists != (topic != nil):
		d.addFailure("recreated topic %d exists: %t; want %t, as after the last acknowledged creation or deletion", a.number, topic != nil, a.exists)
		return
	case !a.exists:
		return
	}
	c, err := kgo.NewClient(d.clientOptions(kgo.ConsumeTopics(name), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	if err != nil {
		d.addFailure("could not create a client: %v", err)
		return
	}
	defer c.Close()
	ends, err := kadm.NewClient(c).ListEndOffsets(ctx, name)
	end, ok := ends.Lookup(name, 0)
	if err = errors.Join(err, end.Err); err != nil || !ok {
		d.addFailure("list the end offset of the recreated topic: %v", err)
		return
	}
	read := map[int64]string{}
	for next := int64(0); next < end.Offset && ctx.Err() == nil; {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			read[r.Offset], next = string(r.Value), r.Offset+1
		})
	}
	for offset, value := range a.acked {
		if read[offset] != value {
			d.addFailure("value %s of the recreated topic was acknowledged at offset %d, where %q is", value, offset, read[offset])
		}
	}
	for offset, value := range read {
		if !strings.HasPrefix(value, fmt.Sprintf("%d/", a.number)) {
			d.addFailure("%q was written to a deleted topic, but is in recreated topic %d at offset %d", value, a.number, offset)
		}
	}
}
