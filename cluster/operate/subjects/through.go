package subjects

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
)

// OwnURL is the URL for a [Transport], which ignores scheme and host.
const OwnURL = "http://kraftgo"

// ErrNoRegistry says that a cluster has ignored a request to its registry.
var ErrNoRegistry = errors.New("this cluster has no schema registry of its own, which needs kraftgo 0.4 or newer: give the URL of a registry")

// Transport sends the requests of the REST API in some other way than HTTP. The URL has a path and a query.
// It implements [http.RoundTripper].
type Transport func(ctx context.Context, method, url string, body []byte) (status int, response []byte, err error)

// RoundTrip implements [http.RoundTripper].
func (t Transport) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	var body []byte
	if r.Body != nil {
		defer r.Body.Close()
		if body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
	}
	status, body, err := t(r.Context(), r.Method, r.URL.RequestURI(), body)
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Header: http.Header{"Content-Type": {ContentType}}, Body: io.NopCloser(bytes.NewReader(body)), Request: r}, nil
}

// Client returns a client that uses the transport.
func (t Transport) Client() *Client {
	c, _ := New(Options{URLs: []string{OwnURL}, Transport: t}) // the URL is valid
	return c
}

// Through returns a transport to the registry of the cluster to which a Kafka client is connected. It needs no listener
// of the registry, and has the rights of the client.
func Through(kafka kmsg.Requestor) Transport {
	return func(ctx context.Context, method, url string, body []byte) (int, []byte, error) {
		request := kmsg.NewPtrDescribeClusterRequest()
		admincall.Registry.Request.Set(&request.UnknownTags, admincall.RegistryRequest{Method: method, URL: url, Body: string(body)})
		response, err := request.RequestWith(ctx, kafka)
		if err != nil && lacksRequest(ctx, kafka, request.Key()) {
			return 0, nil, ErrNoRegistry
		} else if err != nil {
			return 0, nil, err
		}
		answer, err := admincall.Registry.Response.Get(&response.UnknownTags)
		if errors.Is(err, admincall.ErrAbsent) {
			return 0, nil, ErrNoRegistry
		}
		return answer.Status, answer.Body, err
	}
}

// lacksRequest reports whether a broker says that it does not know a request. Apache Kafka has DescribeCluster from 2.8 on.
func lacksRequest(ctx context.Context, kafka kmsg.Requestor, key int16) bool {
	response, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "kraftgo", ClientSoftwareVersion: "client"}).RequestWith(ctx, kafka)
	return err == nil && response.ErrorCode == 0 && !slices.ContainsFunc(response.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key })
}
