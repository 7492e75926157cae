package console

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

func TestPagesSayWhyThereIsNoRegistry(t *testing.T) {
	for _, c := range []struct {
		status     int
		body       string
		err        error
		want       string
		isOnRecord bool
	}{
		{err: subjects.ErrNoRegistry, want: "kraftgo console --registry URL"},
		{status: 503, body: `{"error_code":50301,"message":"Finalize first."}`, want: "Finalize first"},
		{status: 500, body: `{"error_code":50004,"message":"No leader now."}`, want: "No leader now", isOnRecord: true},
		{err: context.DeadlineExceeded, want: "kraftgo cluster health", isOnRecord: true},
	} {
		requests := 0
		s := &session{sessionCore: &sessionCore{console: &Console{opts: Options{IsReadOnly: true}}}, ownRegistry: func(context.Context, string, string, []byte) (int, []byte, error) {
			requests++
			return c.status, []byte(c.body), c.err
		}}
		d := s.newDecoder("t")
		v := &visit{session: s}
		for range 2 { // the decoder pauses after the first record
			const value = "\x00\x00\x00\x00\x07\x08Oslo"
			r := &kgo.Record{Topic: "t", Value: []byte(value)}
			d.failure = nil
			d.decode(t.Context(), r)
			note := strings.Join(v.decodingNotes(d.failure), "")
			if string(r.Value) != value || requests != 1 || c.isOnRecord && !strings.Contains(note, c.want) || !c.isOnRecord && note != "" {
				t.Errorf("%s: got the value %q and the note %q after %d requests; want it unchanged after one, with a note only for an outage", c.want, r.Value, note, requests)
			}
		}
		for path, serve := range map[string]func(*visit){"/schemas": schemasPage, "/schema?id=7": schemaPage, "/subject?name=s": subjectPage, "/subject/diff?name=s": diffPage, "/subject/check?name=s": checkPage} {
			s.ownRegistry = func(context.Context, string, string, []byte) (int, []byte, error) {
				return c.status, []byte(c.body), c.err
			}
			w := httptest.NewRecorder()
			if serve(&visit{s, w, httptest.NewRequest("GET", path, nil)}); strings.Count(w.Body.String(), c.want) != 1 {
				t.Errorf("%s does not have %q once: %s", path, c.want, w.Body)
			}
		}
	}
}
