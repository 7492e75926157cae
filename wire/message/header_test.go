package message

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// For every key and version, SplitRequest returns the header that AppendTo has written. It has the
// same bytes as the header that kmsg writes.
func TestRequestHeader(t *testing.T) {
	id := "client"
	for _, info := range All() {
		for version := info.MinVersion; version <= info.LatestStable; version++ {
			for _, clientID := range []*string{nil, &id} {
				h := RequestHeader{info.Key, version, -77, clientID}
				header := h.AppendTo(nil)
				if len(header) != h.Size() {
					t.Fatalf("%+v: Size returned %d, but AppendTo wrote %d bytes", h, h.Size(), len(header))
				}
				have, body, err := SplitRequest(append(header, "body"...))
				if err != nil || !reflect.DeepEqual(have, h) || string(body) != "body" {
					t.Fatalf("SplitRequest returned %+v with body %q, %v; want %+v with body \"body\"", have, body, err, h)
				}
				if clientID == nil {
					continue
				}
				request := kmsg.RequestForKey(int16(info.Key))
				request.SetVersion(version)
				want := kmsg.NewRequestFormatter(kmsg.FormatterClientID(id)).AppendRequest(nil, request, -77)[4:]
				if !bytes.HasPrefix(want, header) || len(want)-len(header) != len(request.AppendTo(nil)) {
					t.Fatalf("header is %x, but the request that kmsg writes is %x", header, want)
				}
			}
		}
	}
}

func TestRequestHeaderRefusals(t *testing.T) {
	good := (&RequestHeader{Key: KeyMetadata, Version: 12, CorrelationID: 1}).AppendTo(nil)
	for n := range good {
		if _, _, err := SplitRequest(good[:n]); !errors.Is(err, wire.ErrMalformed) {
			t.Errorf("SplitRequest of the first %d of %d bytes returned %v, want ErrMalformed", n, len(good), err)
		}
	}
	unknown := (&RequestHeader{Key: 95, CorrelationID: 5}).AppendTo(nil)
	if h, _, err := SplitRequest(unknown); !errors.Is(err, wire.ErrVersion) || h.CorrelationID != 5 {
		t.Errorf("SplitRequest of an unknown key returned %+v, %v; want the correlation id 5, and ErrVersion", h, err)
	}
	// A newer client first sends a version of ApiVersions that this package lacks, with unknown
	// tagged fields.
	future := (&RequestHeader{Key: KeyAPIVersions, Version: 99}).AppendTo(nil)
	future = append(future[:len(future)-1], 1, 4, 1, 'x', 'b') // one field, tag 4, of one byte; then the body
	if h, body, err := SplitRequest(future); err != nil || h.Version != 99 || string(body) != "b" {
		t.Errorf("SplitRequest of ApiVersions 99 returned %+v, body %q, %v; want that version, and body b", h, body, err)
	}
}

func TestResponseHeader(t *testing.T) {
	for _, info := range All() {
		for version := info.MinVersion; version <= info.MaxVersion; version++ {
			b := AppendResponseHeader(nil, info.Key, version, 1<<30)
			want := 4
			if info.Flexible(version) && info.Name != "ApiVersions" {
				want = 5
			}
			if len(b) != want || ResponseHeaderSize(info.Key, version) != want {
				t.Errorf("%s version %d: header is %x, and ResponseHeaderSize returned %d; want %d bytes", info.Name, version, b, ResponseHeaderSize(info.Key, version), want)
			}
			id, body, err := SplitResponse(append(b, 'b'), info.Key, version)
			if id != 1<<30 || string(body) != "b" || err != nil {
				t.Errorf("%s version %d: SplitResponse returned id %d, body %q, %v; want id %d and body b", info.Name, version, id, body, err, 1<<30)
			}
			if _, _, err := SplitResponse(b[:want-1], info.Key, version); !errors.Is(err, wire.ErrMalformed) {
				t.Errorf("%s version %d: SplitResponse of a header that is cut short returned %v, want ErrMalformed", info.Name, version, err)
			}
		}
	}
}
