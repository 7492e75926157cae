//go:build synctests

package simnodes

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// simSchemas registers and deletes schemas during a run, and writes valid and invalid records to a topic that
// validates them. In the cluster at its end, in its mirror after the cut-over, and in each restore:
//
//   - no id has two meanings, and a new id is above all that the original may have given;
//   - every broker serves each schema that was acknowledged, before the point of a restore, and not deleted for good;
//   - what was deleted has not returned;
//   - every record of that topic has its schema.
type simSchemas struct {
	*dataSimulation
	stop, close func() // stop ends the changes, and close also the server

	mu    sync.Mutex
	acked []*ackedSchema
	texts map[int32]string // by id
}

// ackedSchema is a version that was registered. A time is zero if the event has not happened.
type ackedSchema struct {
	subjects.Version
	ackedAt             time.Time
	deletedAt           time.Time // softly, and acknowledged
	purgeSentAt, goneAt time.Time // of the permanent deletion
}

const (
	validatedTopic = "validated"
	// simRegistry is the address at which the second cluster reads the registry of the first.
	simRegistry = "10.0.9.1:8081"
)

// startSchemas returns nil if the run has no schemas: if it has a SIM_MENU without "schemas".
func (d *dataSimulation) startSchemas() *simSchemas {
	if os.Getenv("SIM_MENU") != "" && len(fromMenu([]string{"schemas"})) == 0 {
		return nil
	}
	client, err := kgo.NewClient(d.clientOptions(kgo.ProducerLinger(0))...)
	if err != nil {
		d.t.Fatal(err)
	}
	s, transport := &simSchemas{dataSimulation: d, texts: map[int32]string{}}, subjects.Through(client)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for i := range uint64(2) {
		running.Go(func() { s.changeSchemas(ctx, transport.Client(), i) })
	}
	running.Go(func() { s.writeRecords(ctx) })
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, body, err := transport(r.Context(), r.Method, r.URL.RequestURI(), nil)
		if err != nil {
			status = http.StatusBadGateway
		}
		w.WriteHeader(status)
		_, _ = w.Write(body) // the mirror tries again
	}), ErrorLog: log.New(io.Discard, "", 0)}
	go func() { _ = server.Serve(d.net.Listen(simRegistry)) }() // until it is closed
	s.stop = func() { cancel(); running.Wait() }
	s.close = func() { s.stop(); _ = server.Close(); client.Close() }
	return s
}

func (s *simSchemas) noteMeaning(in *dataSimulation, id int32, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known, ok := s.texts[id]; ok && known != text {
		in.addFailure("the id %d means %s, and also %s", id, known, text)
	}
	s.texts[id] = text
}

// hasValidated reports whether the validated topic's subject has a version, which is never deleted.
func (s *simSchemas) hasValidated() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.acked, func(a *ackedSchema) bool { return a.Subject == validatedTopic+"-value" })
}

func uniqueSchema(name string) subjects.Schema {
	return subjects.Schema{Text: fmt.Sprintf(`{"type":"record","name":"R","doc":%q,"fields":[{"name":"n","type":"int"}]}`, name)}
}

// schemaWithMap returns a text in its printed form, which gets the second version of the hashes.
func schemaWithMap(name string) subjects.Schema {
	const text = "syntax = \"proto3\";\n\nmessage A {\n  map<int32, bool> m = 1 [json_name = %q];\n  message N {\n  }\n}\n"
	return subjects.Schema{Type: "PROTOBUF", Text: fmt.Sprintf(text, name)}
}

// changeSchemas registers schemas in subjects that it shares with another writer, and in its own, which it deletes.
func (s *simSchemas) changeSchemas(ctx context.Context, c *subjects.Client, writer uint64) {
	random := rand.New(rand.NewPCG(s.seed, 20+writer))
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprintf("%d-%d", writer, i)
		subject := []string{validatedTopic + "-value", "shared", "own-" + name}[random.IntN(3)]
		bounded, cancel := context.WithTimeout(ctx, time.Duration(50+random.IntN(6000))*time.Millisecond)
		schema := uniqueSchema(name)
		if subject == "own-"+name && i%2 == 0 {
			schema = schemaWithMap(name)
		}
		v, err := c.Register(bounded, subject, schema, false)
		if code := subjects.Code(err); code != 0 && code < subjects.CodeStore {
			s.addFailure("register a schema in %s: %v", subject, err)
		}
		if err == nil {
			s.noteMeaning(s.dataSimulation, v.ID, schema.Text)
			a := &ackedSchema{Version: v, ackedAt: time.Now()}
			set := func(at *time.Time) { s.mu.Lock(); defer s.mu.Unlock(); *at = time.Now() }
			s.mu.Lock()
			s.acked = append(s.acked, a)
			s.mu.Unlock()
			if subject != validatedTopic+"-value" && random.IntN(2) == 0 && c.DeleteVersion(bounded, subject, v.Number, false) == nil {
				if set(&a.deletedAt); subject != "shared" && random.IntN(2) == 0 {
					if set(&a.purgeSentAt); c.DeleteVersion(bounded, subject, v.Number, true) == nil {
						set(&a.goneAt)
					}
				}
			}
		}
		cancel()
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(500+random.IntN(4000)) * time.Millisecond):
		}
	}
}

// writeRecords writes records with the newest id of the topic's subject. Some lack their data, or have the next id.
func (s *simSchemas) writeRecords(ctx context.Context) {
	client, err := kgo.NewClient(s.clientOptions(kgo.ProducerLinger(0), kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(3*time.Second))...)
	if err != nil {
		s.addFailure("could not create a client: %v", err)
		return
	}
	defer client.Close()
	random, hasTopic := rand.New(rand.NewPCG(s.seed, 22)), false
	for ctx.Err() == nil {
		s.mu.Lock()
		var id int32
		for _, a := range s.acked {
			if a.Subject == validatedTopic+"-value" {
				id = a.ID
			}
		}
		s.mu.Unlock()
		if id != 0 && !hasTopic { // the cluster has the level now
			_, err := kadm.NewClient(client).CreateTopic(ctx, 1, 3, map[string]*string{"schema.validation.value": new("full"), "min.insync.replicas": new("2")}, validatedTopic)
			hasTopic = err == nil || errors.Is(err, kerr.TopicAlreadyExists)
		}
		if kind := random.IntN(6); hasTopic {
			value := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)+uint32(kind/5)), 2)
			if kind == 4 {
				value = value[:5]
			}
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: validatedTopic, Value: value}).FirstErr(); kind < 4 && errors.Is(err, kerr.InvalidRecord) {
				s.addFailure("a record with the acknowledged id %d is refused: %v", id, err)
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(400 * time.Millisecond):
		}
	}
}

// check checks a cluster whose faults have ended. It has the registry as of a time. A mirror keeps what its source has deleted for good.
func (s *simSchemas) check(in *dataSimulation, at time.Time, isMirror bool) {
	if s == nil || in.hasFailed() {
		return
	}
	client, err := kgo.NewClient(in.clientOptions()...)
	if err != nil {
		s.t.Fatal(err)
	}
	defer client.Close()
	s.mu.Lock()
	var acked []ackedSchema
	for _, a := range s.acked {
		acked = append(acked, *a)
	}
	s.mu.Unlock()
	// The time of a point has whole milliseconds.
	isBefore := func(t time.Time) bool { return !t.IsZero() && t.Before(at) }
	mayBeBefore := func(t time.Time) bool { return !t.IsZero() && t.Before(at.Add(time.Millisecond)) }
	try := func(what string, request func(context.Context) error) (err error) {
		in.wait(time.Minute, "the registry answers: "+what, func() bool {
			ctx, cancel := contextFor(10 * time.Second)
			defer cancel()
			err = request(ctx)
			return err == nil || subjects.IsNotFound(err)
		})
		return err
	}
	c := subjects.Through(client).Client()
	for _, a := range acked {
		var got subjects.Version
		err := try("a version", func(ctx context.Context) (err error) { got, err = c.Version(ctx, a.Subject, a.Number); return err })
		switch {
		case in.hasFailed():
			return
		case isMirror && !a.purgeSentAt.IsZero():
		case err == nil && mayBeBefore(a.purgeSentAt) && got.ID > a.ID && got.Text == a.Text:
			// An attempt of the registration that the client had given up has arrived after the purge.
		case err == nil && (got.ID != a.ID || got.Text != a.Text || got.HasOwnSpelling != a.HasOwnSpelling || isBefore(a.goneAt) || isBefore(a.deletedAt) && !got.IsDeleted):
			in.addFailure("the registry has %+v; want %+v", got, a)
		case !isBefore(a.ackedAt) || mayBeBefore(a.purgeSentAt):
		case err != nil:
			in.addFailure("%+v was acknowledged: %v", a, err)
		default:
			for _, x := range in.nodes {
				var schema subjects.Schema
				broker := subjects.Through(client.Broker(int(x.currentProcess().Dir().Broker))).Client()
				if err := try("an id", func(ctx context.Context) (err error) { schema, err = broker.Schema(ctx, a.ID); return err }); err != nil || schema.Text != a.Text {
					in.addFailure("node %d has %q for the id %d (%v); want %s", x.number, schema.Text, a.ID, err, a.Text)
				}
			}
		}
	}
	var valid []subjects.Version
	_ = try("the schemas", func(ctx context.Context) error {
		return c.Do(ctx, http.MethodGet, "/schemas?deleted=true", nil, &valid)
	})
	for _, v := range valid {
		s.noteMeaning(in, v.ID, v.Text)
	}
	records := 0
	in.leaderLog(validatedTopic, 0, func(r *batch.Record) {
		if records++; len(r.Value) != 6 || !slices.ContainsFunc(valid, func(v subjects.Version) bool {
			return v.Subject == validatedTopic+"-value" && uint32(v.ID) == binary.BigEndian.Uint32(r.Value[1:])
		}) {
			in.addFailure("%s has the record %x at offset %d, which fits no schema of its subject", validatedTopic, r.Value, r.Offset)
		}
	})
	if in == s.dataSimulation {
		s.t.Logf("seed %d: %d schemas, %d validated records", s.seed, len(acked), records)
		return
	}
	var own subjects.Version
	given, _ := control.ReservedSchemaIDs(s.newest())
	if try("a new schema", func(ctx context.Context) (err error) {
		own, err = c.Register(ctx, "new", uniqueSchema("new"), false)
		return err
	}) == nil && own.ID <= given {
		in.addFailure("a new schema gets the id %d, and the original may have given those up to %d", own.ID, given)
	}
}
