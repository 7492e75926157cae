package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// s3Over returns a store whose requests go to a function.
func s3Over(t *testing.T, f transportFunc) *s3 {
	client, err := minio.NewCore("127.0.0.1", &minio.Options{Region: "r", MaxRetries: s3Tries, Transport: watchedTransport{f}})
	if err != nil {
		t.Fatal(err)
	}
	return &s3{client: *client, keys: &keyProvider{}, bucket: "backups"}
}

// line is how the network treats one transfer.
type line struct {
	pause     time.Duration // before each 1,000 bytes
	endsAfter int           // bytes; 0: never, -1: at once
	hangs     bool          // at that end, instead of breaking
}

type lineReader struct {
	line
	ctx  context.Context
	from io.Reader
	done int
}

func (r *lineReader) Read(p []byte) (int, error) {
	pause := r.pause
	if r.endsAfter != 0 && r.done >= r.endsAfter {
		if !r.hangs {
			return 0, io.ErrUnexpectedEOF
		}
		pause = 24 * time.Hour
	}
	select {
	case <-r.ctx.Done():
		return 0, r.ctx.Err()
	case <-time.After(pause):
	}
	n, err := r.from.Read(p[:min(len(p), 1000)])
	r.done += n
	return n, err
}

func TestTransfersAreJudgedByTheirProgress(t *testing.T) {
	content := make([]byte, 50_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	for name, c := range map[string]struct {
		lines                             []line // of the requests; the last one is also for all further ones
		isUpload, ignoresRange, isChanged bool
		wantRequests                      int
		wantErr                           error
	}{
		"a download of minutes":      {lines: []line{{pause: 10 * time.Second}}, wantRequests: 1},
		"a download stalls once":     {lines: []line{{endsAfter: 9000, hangs: true}, {}}, wantRequests: 2},
		"every response breaks off":  {lines: []line{{endsAfter: 5000}}, wantRequests: 10},
		"a server with long pauses":  {lines: []line{{pause: 50 * time.Second}}, wantRequests: 3},
		"no byte ever comes":         {lines: []line{{endsAfter: -1, hangs: true}}, wantRequests: 3, wantErr: ErrStalled},
		"ranges are ignored":         {lines: []line{{endsAfter: 5000}, {}}, ignoresRange: true, wantRequests: 2},
		"the same bytes ever again":  {lines: []line{{endsAfter: 5000}}, ignoresRange: true, wantRequests: 4, wantErr: io.ErrUnexpectedEOF},
		"the object changes halfway": {lines: []line{{endsAfter: 5000}, {}}, isChanged: true, wantRequests: 3},
		"an upload of minutes":       {lines: []line{{pause: 10 * time.Second}}, isUpload: true, wantRequests: 1},
		"an upload stalls once":      {lines: []line{{endsAfter: 9000, hangs: true}, {}}, isUpload: true, wantRequests: 2},
		"every upload stalls":        {lines: []line{{endsAfter: 9000, hangs: true}}, isUpload: true, wantRequests: 3, wantErr: ErrStalled},
	} {
		synctest.Test(t, func(t *testing.T) {
			var got []byte
			requests := 0
			s := s3Over(t, func(r *http.Request) (_ *http.Response, err error) {
				line := c.lines[min(requests, len(c.lines)-1)]
				requests++
				w := httptest.NewRecorder()
				if c.isUpload {
					got, err = io.ReadAll(&lineReader{line: line, ctx: r.Context(), from: r.Body})
					return w.Result(), err
				}
				if c.ignoresRange {
					r.Header.Del("Range")
				}
				version := content
				if c.isChanged && requests == 1 {
					version = make([]byte, len(content))
					w.Header().Set("ETag", `"old"`)
				}
				http.ServeContent(w, r, "", time.Now(), bytes.NewReader(version))
				response := w.Result()
				response.Body = io.NopCloser(&lineReader{line: line, ctx: r.Context(), from: response.Body})
				return response, nil
			})
			var err error
			if c.isUpload {
				err = s.Put(t.Context(), "a", content)
			} else {
				got, err = s.Get(t.Context(), "a", 1<<20, nil)
			}
			if !errors.Is(err, c.wantErr) || requests != c.wantRequests {
				t.Errorf("%s: got the error %v after %d requests, want %v after %d", name, err, requests, c.wantErr, c.wantRequests)
			}
			if err == nil && !bytes.Equal(got, content) {
				t.Errorf("%s: %d bytes have arrived, which are not the object", name, len(got))
			}
		})
	}
}
