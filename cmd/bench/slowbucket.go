//go:build linux

package main

import (
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// slowBucket serves a directory as much of S3 as kraftgo uses, without a login, and delays each request. A real server
// would take the processors from the broker.
type slowBucket struct {
	dir   string
	delay time.Duration
}

func (b slowBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	pause(b.delay)
	_, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	objects := store.Directory(b.dir)
	var err error
	switch {
	case name != "" && !filepath.IsLocal(name):
		err = errors.New("the name leaves the bucket")
	case name == "":
		err = b.list(w, r)
	case r.Method == http.MethodPut:
		content := make([]byte, max(r.ContentLength, 0))
		if _, err = io.ReadFull(r.Body, content); err == nil {
			err = objects.Put(r.Context(), name, content)
		}
	case r.Method == http.MethodDelete:
		if err = objects.Delete(r.Context(), name); err == nil {
			w.WriteHeader(http.StatusNoContent)
		}
	default:
		var f *os.File
		if f, err = os.Open(filepath.Join(b.dir, name)); err == nil {
			defer f.Close()
			w.Header().Set("Content-Type", "application/octet-stream")
			http.ServeContent(w, r, "", time.Now(), f)
		}
	}
	if errors.Is(err, os.ErrNotExist) {
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	} else if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (b slowBucket) list(w http.ResponseWriter, r *http.Request) error {
	type object struct{ Key string }
	var result struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Contents []object
	}
	for name, err := range store.Directory(b.dir).List(r.Context(), r.FormValue("prefix"), r.FormValue("start-after")) {
		if err != nil {
			return err
		}
		result.Contents = append(result.Contents, object{name})
	}
	return xml.NewEncoder(w).Encode(result)
}

// breakingBucket breaks one of so many downloads off in its middle.
type breakingBucket struct {
	slowBucket
	every             int64
	downloads, broken atomic.Int64
}

func (b *breakingBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	isDownload := r.Header.Get("Range") != ""
	if isDownload && b.every > 0 && b.downloads.Add(1)%b.every == 0 {
		b.broken.Add(1)
		w = &halfWriter{ResponseWriter: w}
	}
	b.slowBucket.ServeHTTP(w, r)
}

// halfWriter sends half of a body. The server then closes the connection.
type halfWriter struct {
	http.ResponseWriter
	sent int
}

func (w *halfWriter) Write(p []byte) (int, error) {
	size, _ := strconv.Atoi(w.Header().Get("Content-Length")) // without one, nothing is sent
	n, err := w.ResponseWriter.Write(p[:min(len(p), size/2-w.sent)])
	w.sent += n
	if err == nil && n < len(p) {
		err = io.ErrShortWrite
	}
	return n, err
}
