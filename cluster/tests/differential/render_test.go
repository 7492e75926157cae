package differential

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// unknownID is an id that no topic has.
var unknownID = wire.TopicID{0xde, 0xad, 0xbe, 0xef, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}

// unordered has the arrays that are sorted in the transcript. Their order differs from run to run
// in Kafka's responses, since they come from hash tables.
var unordered = map[string]bool{
	"Topics": true, "Partitions": true, "Configs": true, "Groups": true, "Results": true, "Resources": true, "ConfigResources": true,
	"Members": true, "ActiveProducers": true, "SupportedFeatures": true, "FinalizedFeatures": true,
	"Entries": true, "Entity": true, "Values": true, "CredentialInfos": true, "ACLs": true, "MatchingACLs": true,
	"Tokens": true,
}

// hidden has the fields that the transcript leaves out, since they depend on the machine or on the
// run.
var hidden = map[string]bool{"ThrottleTimeMs": true, "Host": true, "Port": true, "Rack": true, "TotalBytes": true, "UsableBytes": true, "SnapshotID": true, "Documentation": true}

// masked has the fields for which the transcript shows only that they are set.
var masked = map[string]bool{"SessionID": true, "ClusterID": true, "FinalizedFeaturesEpoch": true, "LogDir": true, "ReplicaDirectoryID": true, "TokenID": true, "Hmac": true}

// These patterns match the parts of texts that the transcript replaces by placeholders.
var (
	noncePattern        = regexp.MustCompile(`-n[0-9a-z]{3,7}x[lh]x*$`)
	uuidPattern         = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	timePattern         = regexp.MustCompile(`\b1[5-9]\d{11}\b|\b2\d{12}\b`)      // in milliseconds, from 2017 to 2065
	longTextPattern     = regexp.MustCompile(`x{50,}|\x{e9}{50,}|\x{1f600}{50,}`) // long texts that some cases send
	crcPattern          = regexp.MustCompile(`crc = \d+`)
	numberOrTimePattern = regexp.MustCompile(`\d{7,}|\d{4}-\d\d-\d\dT[0-9:.]+Z`) // long numbers, and times such as 2026-01-31T12:00:00Z
	objectHashPattern   = regexp.MustCompile(`@[0-9a-f]{6,8}\b`)                 // in the text of a Java object
)

// render returns the transcript of a response.
func (e *env) render(m message.Response) string {
	var b strings.Builder
	e.writeFields(&b, reflect.ValueOf(m).Elem(), "  ")
	return b.String()
}

// writeFields writes the fields of a structure that are not zero, one a line.
func (e *env) writeFields(b *strings.Builder, v reflect.Value, indent string) {
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		if !hidden[name] {
			e.writeField(b, name, v.Field(i), indent)
		}
	}
}

// writeField writes one field. It leaves out nil pointers and zero values, except for broker ids.
func (e *env) writeField(b *strings.Builder, name string, v reflect.Value, indent string) {
	switch {
	case v.Kind() == reflect.Pointer && v.IsNil():
	case v.Kind() == reflect.Pointer && v.Elem().Kind() == reflect.Struct:
		fmt.Fprintf(b, "%s%s:\n", indent, name)
		e.writeFields(b, v.Elem(), indent+"  ")
	case v.Kind() == reflect.Struct:
		if !v.IsZero() {
			fmt.Fprintf(b, "%s%s:\n", indent, name)
			e.writeFields(b, v, indent+"  ")
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		e.writeList(b, name, v, indent)
	case v.Kind() == reflect.Pointer && v.Elem().Kind() == reflect.String:
		fmt.Fprintf(b, "%s%s: %s\n", indent, name, e.renderScalar(name, v.Elem()))
	case !v.IsZero() || v.Type() == reflect.TypeFor[wire.BrokerID]():
		fmt.Fprintf(b, "%s%s: %s\n", indent, name, e.renderScalar(name, v))
	}
}

// writeList writes the items of an array that belong to this case.
func (e *env) writeList(b *strings.Builder, name string, v reflect.Value, indent string) {
	var items []string
	for i := range v.Len() {
		var item strings.Builder
		e.writeFields(&item, v.Index(i), indent+"  ")
		if s := item.String(); e.ofThisCase(v.Index(i)) {
			items = append(items, s)
		}
	}
	if unordered[name] {
		slices.Sort(items)
	}
	for _, s := range items {
		fmt.Fprintf(b, "%s%s -\n%s", indent, name, s)
	}
}

// ofThisCase reports whether an item of a list belongs to this case. Only such items are in the
// transcript. Topics, groups and users of other cases do not belong to it. The broker's internal
// topics belong only to cases that have "internal" in their name.
func (e *env) ofThisCase(v reflect.Value) bool {
	for _, field := range []string{"Name", "Topic", "GroupID", "ResourceName", "User"} {
		f := reflect.Indirect(v.FieldByName(field))
		if !f.IsValid() || f.Kind() != reflect.String {
			continue
		}
		s := f.String()
		if s == "__consumer_offsets" || s == "__transaction_state" || s == "__share_group_state" {
			return strings.Contains(e.name, "internal")
		}
		// Most names begin with the name of their case, and end with the nonce of their run. Leave
		// out names with the nonce of another run, and names of other cases of this run. But keep
		// names that begin with "a b", since a case uses such an invalid name without the name of
		// the case before it.
		if noncePattern.MatchString(s) && !strings.HasSuffix(s, e.nonce) || strings.HasSuffix(s, e.nonce) && !strings.HasPrefix(s, e.name+".") && !strings.HasPrefix(s, "a b") {
			return false
		}
	}
	return true
}

// renderScalar returns the value of a field as text, with placeholders for values that differ from
// run to run.
func (e *env) renderScalar(name string, v reflect.Value) string {
	if masked[name] && !(v.Kind() == reflect.Slice && v.Len() == 0) {
		return "<set>"
	}
	switch x := v.Interface().(type) {
	case wire.BrokerID:
		return e.renderBrokerID(x)
	case []wire.BrokerID:
		var all []string
		for _, id := range x {
			all = append(all, e.renderBrokerID(id))
		}
		return fmt.Sprint(all)
	case wire.TopicID:
		if x == unknownID {
			return "<unknown id>"
		}
		return "<id " + e.ids[x] + ">"
	case wire.ProducerID:
		return e.numberProducer(x)
	case wire.ErrorCode:
		return fmt.Sprintf("%d %v", int16(x), x)
	case []byte:
		if name == "Records" {
			return describeBatches(x)
		}
		return fmt.Sprintf("%q", x)
	}
	if v.Kind() == reflect.String {
		s := longTextPattern.ReplaceAllString(e.maskText(v.String()), "<xs>")
		if strings.HasSuffix(name, "ErrorMessage") {
			// The checksum depends on the time in the batch. It may have fewer than the 7 digits
			// that numberOrTimePattern needs.
			s = crcPattern.ReplaceAllString(s, "crc = <number>")
			s = numberOrTimePattern.ReplaceAllString(s, "<number>")
		}
		return fmt.Sprintf("%q", s)
	}
	if v.Kind() == reflect.Int64 && v.Int() > 1e12 && v.Int() < 4e12 {
		return "<time>"
	}
	return fmt.Sprint(v.Interface())
}

// renderBrokerID returns a broker id as text. The id of the target has a placeholder.
func (e *env) renderBrokerID(id wire.BrokerID) string {
	if id == e.target.brokerID {
		return "<broker>"
	}
	return fmt.Sprint(int32(id))
}

// numberProducer returns a placeholder for a producer id that the broker has assigned. The
// placeholders are numbered in the order in which the ids occur. Ids from 1e9 on come from the
// case, and are not replaced.
func (e *env) numberProducer(id wire.ProducerID) string {
	if id < 0 || id >= 1e9 {
		return fmt.Sprint(int64(id))
	}
	if _, ok := e.producers[id]; !ok {
		e.producers[id] = len(e.producers) + 1
	}
	return fmt.Sprintf("<producer %d>", e.producers[id])
}

// maskText replaces the parts of a string that differ from run to run, such as ids and times, by
// placeholders.
func (e *env) maskText(s string) string {
	s = strings.ReplaceAll(s, e.nonce, "")
	// The cluster id has 22 characters, so a text of at most 8 characters cannot contain it.
	if len(s) > 8 && e.target.clusterID != "" {
		s = strings.ReplaceAll(s, e.target.clusterID, "<cluster>")
	}
	for id, name := range e.ids {
		s = strings.ReplaceAll(s, id.String(), "<id "+name+">")
	}
	s = uuidPattern.ReplaceAllString(s, "<uuid>")
	s = timePattern.ReplaceAllString(s, "<time>")
	s = objectHashPattern.ReplaceAllString(s, "@<hash>")
	if s == fmt.Sprint(int32(e.target.brokerID)) {
		return "<broker>"
	}
	return s
}

// describeBatches returns the header fields of some batches as text, without their times. It reads
// the fields at their positions in Kafka's batch format.
func describeBatches(b []byte) string {
	var out []string
	for len(b) > 0 {
		if len(b) < batch.HeaderSize {
			out = append(out, fmt.Sprintf("%d bytes", len(b)))
			break
		}
		h := batch.Header(b)
		size := int(int32(uint32(b[8])<<24|uint32(b[9])<<16|uint32(b[10])<<8|uint32(b[11]))) + 12
		if size > len(b) {
			out = append(out, "cut batch")
			break
		}
		attributes := uint16(b[21])<<8 | uint16(b[22])
		count := uint32(b[57])<<24 | uint32(b[58])<<16 | uint32(b[59])<<8 | uint32(b[60])
		out = append(out, fmt.Sprintf("batch at %d magic %d attributes %d count %d size %d", h.BaseOffset(), b[16], attributes, count, size))
		b = b[size:]
	}
	return strings.Join(out, ", ")
}
