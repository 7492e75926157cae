package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// download is the reading of one object of S3, in as many requests as it takes.
type download struct {
	*s3
	name   string
	limit  int
	buffer []byte
	base   int    // the length of buffer before the download
	etag   string // of the object from which the received bytes are
}

func (d *download) received() int { return len(d.buffer) - d.base }

// Get implements [Store]. A response that breaks off is continued where it has ended.
func (s *s3) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	ctx = countingStalls(ctx)
	d := download{s3: s, name: name, limit: limit, buffer: buffer, base: len(buffer)}
	var furthest, fruitless int
	for {
		isBroken, err := d.requestRest(ctx)
		if err == nil {
			return d.buffer, nil
		}
		fruitless++
		if d.received() > furthest {
			furthest = d.received()
			fruitless = 0
		}
		// The library has already repeated a request that got no good response.
		if !isBroken || fruitless == s3Tries || ctx.Err() != nil {
			return nil, s.explain(err, "s3:GetObject", name)
		}
	}
}

// requestRest asks for the bytes that are lacking. isBroken says that the response was good, and did not bring them all.
func (d *download) requestRest(ctx context.Context) (isBroken bool, _ error) {
	from := d.received()
	var options minio.GetObjectOptions
	if err := options.SetRange(int64(from), int64(d.limit)-1); err != nil {
		return false, err
	}
	body, info, header, err := d.client.GetObject(ctx, d.bucket, d.prefix+d.name, options)
	if from == 0 && minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return false, nil // the object is empty
	}
	if err != nil {
		return false, err
	}
	defer body.Close()
	switch sent := header.Get("Content-Range"); {
	case info.Size < 0:
		return false, errors.New("the server sends the object without its length")
	case from == 0, sent == "": // a server may ignore the range, and send all
		d.buffer = d.buffer[:d.base]
		d.etag = info.ETag
	case info.ETag != d.etag, !strings.HasPrefix(sent, fmt.Sprintf("bytes %d-", from)):
		// Parts of two versions would look like a damaged object.
		d.buffer = d.buffer[:d.base]
		return true, errors.New("the object has changed while it was read")
	}
	lacking := int(min(info.Size, int64(d.limit-d.received())))
	end := len(d.buffer)
	d.buffer = slices.Grow(d.buffer, lacking)
	n, err := io.ReadFull(body, d.buffer[end:end+lacking])
	d.buffer = d.buffer[:end+n]
	return err != nil, err
}
