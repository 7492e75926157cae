package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

// AccountDir is where Kubernetes puts the token, the authority and the namespace of a pod.
const AccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

const (
	apiTimeout     = 10 * time.Second
	apiTries       = 5
	maxObjectBytes = 8 << 20 // above the limit of Kubernetes for an object
)

// API reads objects from the API server of the pod's cluster.
type API struct {
	address, token, namespace string
	client                    *http.Client
	pause                     time.Duration // before the second try
}

// NewAPI returns the API that the variables of a pod name. The folder account is as [AccountDir].
func NewAPI(account string, getenv func(name string) string) (*API, error) {
	host, port := getenv("KUBERNETES_SERVICE_HOST"), getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set: this command is for the pods of the Helm chart")
	}
	files := map[string]string{}
	for _, name := range []string{"token", "ca.crt", "namespace"} {
		text, err := os.ReadFile(filepath.Join(account, name))
		if err != nil {
			return nil, fmt.Errorf("the container lacks its service account: %w", err)
		}
		files[name] = strings.TrimSpace(string(text))
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(files["ca.crt"])) {
		return nil, fmt.Errorf("%s has no certificate", filepath.Join(account, "ca.crt"))
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return &API{"https://" + net.JoinHostPort(host, port), files["token"], files["namespace"], &http.Client{Transport: requestlog.Transport(transport), Timeout: apiTimeout}, retryPause}, nil
}

// object is what is read of a machine, a pod or a StatefulSet.
type object struct {
	Kind     string
	Reason   string // of a Status
	Message  string // of a Status
	Metadata struct{ Labels map[string]string }
	Spec     struct{ Replicas int }
}

// get returns an object, or nil if Kubernetes says that it does not exist. It also repeats a refused
// request, since rights that were granted just now may not be in force yet.
func (a *API) get(ctx context.Context, path string) (o *object, err error) {
	for try := 1; ; try++ {
		if o, err = a.getOnce(ctx, path); err == nil || try == apiTries {
			return o, err
		}
		if !backoff.Sleep(ctx, time.Duration(try)*a.pause) {
			return nil, err
		}
	}
}

func (a *API) getOnce(ctx context.Context, path string) (*object, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.address+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	response, err := a.client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("ask Kubernetes: %w", err)
	}
	defer response.Body.Close()
	o := &object{}
	err = json.NewDecoder(io.LimitReader(response.Body, maxObjectBytes)).Decode(o)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the answer of Kubernetes for %s (%s) is not JSON: %w", path, response.Status, err)
	case response.StatusCode == http.StatusNotFound && o.Kind == "Status" && o.Reason == "NotFound":
		return nil, nil
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("the answer of Kubernetes for %s is %s: %s", path, response.Status, o.Message)
	}
	return o, nil
}

// MachineLabel returns the value of a label of a machine, or "" if the machine lacks that label.
func (a *API) MachineLabel(ctx context.Context, machine, label string) (string, error) {
	o, err := a.get(ctx, "/api/v1/nodes/"+url.PathEscape(machine))
	if err != nil {
		return "", err
	}
	if o == nil {
		return "", fmt.Errorf("there is no machine %q in Kubernetes", machine)
	}
	return o.Metadata.Labels[label], nil
}

// IsLarger reports whether the StatefulSet of a set has more pods now than the set is to have.
func (a *API) IsLarger(ctx context.Context, s Set) (bool, error) {
	namespace := "/namespaces/" + url.PathEscape(a.namespace)
	o, err := a.get(ctx, "/apis/apps/v1"+namespace+"/statefulsets/"+url.PathEscape(s.Name))
	if err != nil || o != nil {
		return o != nil && o.Spec.Replicas > s.Pods, err
	}
	// Pods outlive a StatefulSet that is deleted in order to change its volumes.
	o, err = a.get(ctx, "/api/v1"+namespace+"/pods/"+url.PathEscape(s.Name+"-"+strconv.Itoa(s.Pods)))
	return o != nil, err
}
