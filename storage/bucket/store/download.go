package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// objectRange is the response to a request for a part of an object.
type objectRange struct {
	body               io.ReadCloser
	size               int64 // of the body; negative: it is not known
	etag, contentRange string
}

// emptyObject stands for the refusal of a range that begins at 0.
var emptyObject = objectRange{body: http.NoBody}

// requestRange asks for the bytes of an object from a position on.
type requestRange func(ctx context.Context, from int) (objectRange, error)

// download is the reading of one object, in as many requests as it takes.
type download struct {
	request requestRange
	limit   int
	buffer  []byte
	base    int    // the length of buffer before the download
	etag    string // of the object from which the received bytes are
}

func (d *download) received() int { return len(d.buffer) - d.base }

// getInRanges does the work of [Store.Get]. A response that breaks off is continued where it has ended.
func getInRanges(ctx context.Context, limit int, buffer []byte, request requestRange) ([]byte, error) {
	ctx = countingStalls(ctx)
	d := download{request: request, limit: limit, buffer: buffer, base: len(buffer)}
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
			return nil, err
		}
	}
}

// requestRest asks for the bytes that are lacking. isBroken says that the response was good, and did not bring them all.
func (d *download) requestRest(ctx context.Context) (isBroken bool, _ error) {
	from := d.received()
	r, err := d.request(ctx, from)
	if err != nil {
		return false, err
	}
	defer r.body.Close()
	switch sent := r.contentRange; {
	case r.size < 0:
		return false, errors.New("the server sends the object without its length")
	case from == 0, sent == "": // a server may ignore the range, and send all
		d.buffer = d.buffer[:d.base]
		d.etag = r.etag
	case r.etag != d.etag, !strings.HasPrefix(sent, fmt.Sprintf("bytes %d-", from)):
		// Parts of two versions would look like a damaged object.
		d.buffer = d.buffer[:d.base]
		return true, errors.New("the object has changed while it was read")
	}
	lacking := int(min(r.size, int64(d.limit-d.received())))
	end := len(d.buffer)
	d.buffer = slices.Grow(d.buffer, lacking)
	n, err := io.ReadFull(r.body, d.buffer[end:end+lacking])
	d.buffer = d.buffer[:end+n]
	return err != nil, err
}
