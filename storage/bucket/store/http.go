package store

import (
	"bytes"
	"encoding/xml"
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

// errorCheck prepares error responses for the S3 library, which would drop Google's details and show
// any other text unchecked. It fails a response with the status 404 that is not from an S3 server,
// such as that of a proxy without a route. The library would report a missing object.
type errorCheck struct{ next http.RoundTripper }

func (c errorCheck) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := c.next.RoundTrip(request)
	if err != nil || response.StatusCode < http.StatusBadRequest {
		return response, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes))
	if err != nil {
		return nil, err
	}
	// Some servers send no error document, but they name the request.
	isOfStore := bytes.Contains(body, []byte("<Code>")) || response.Header.Get("X-Amz-Request-Id") != ""
	if response.StatusCode == http.StatusNotFound && !isOfStore {
		return nil, errors.New("the answer 404 is not that of an object store: check the endpoint, and each proxy before it")
	}
	if document, ok := parseErrorDocument(body, secretsOf(request)); ok {
		body, _ = xml.Marshal(document) // it has only texts
	} else if isDenial(response.StatusCode) {
		body = nil // a proxy's page may repeat the request's headers
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

func isDenial(status int) bool {
	return status == http.StatusForbidden || status == http.StatusUnauthorized
}
