package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

func newTransport() (*http.Transport, error) {
	transport, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	transport.ResponseHeaderTimeout = 0 // it would end an upload whose last bytes are still on their way
	return transport, nil
}

// loginError returns the failure of a login in one line, or nil. It wraps nothing, since a missing file with
// a token must not pass for a missing object.
func loginError(cloud string, err error) error {
	if err == nil {
		return nil
	}
	words := slices.DeleteFunc(strings.Fields(err.Error()), func(word string) bool { return strings.HasPrefix(word, "---") })
	return fmt.Errorf("the login to %s has failed: %.600s", cloud, strings.Join(words, " "))
}

// notFoundCheck fails a response with the status 404 that is not from an S3 server, such as that of a proxy
// without a route. The library would report a missing object.
type notFoundCheck struct{ next http.RoundTripper }

func (c notFoundCheck) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := c.next.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusNotFound {
		return response, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	if err != nil {
		return nil, err
	}
	// Some servers send no error document, but they name the request.
	if !bytes.Contains(body, []byte("<Code>")) && response.Header.Get("X-Amz-Request-Id") == "" {
		return nil, errors.New("the answer 404 is not that of an object store: check the endpoint, and each proxy before it")
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}
