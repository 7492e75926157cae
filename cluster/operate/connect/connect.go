// Package connect is a client of the REST API of Kafka Connect. It returns no configuration, since those have secrets.
package connect

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/bundle"
	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

// Client reaches the workers of one cluster of Connect. Any goroutine may call its methods.
type Client struct {
	workers []*url.URL
	http    *http.Client
}

const (
	maxResponseBytes = 32 << 20
	maxTraceBytes    = 32 << 10
	// workerTimeout is how long a read waits for one worker, before it tries the next.
	workerTimeout = 5 * time.Second
)

// New returns a client for the URLs of some workers. A URL may have a user and a password.
func New(urls []string) (*Client, error) {
	c := &Client{http: &http.Client{
		Transport:     requestlog.Transport(&http.Transport{IdleConnTimeout: time.Minute}),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // workers forward requests themselves
	}}
	for _, text := range urls {
		u, err := url.Parse(strings.TrimSpace(text))
		// The error must not show the text, which may have a password.
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" || strings.Contains(u.Path, "@") {
			return nil, errors.New("the URL of Kafka Connect is http://HOST:PORT or https://HOST:PORT; in a user or password before the host, write / as %2F, @ as %40, ? as %3F and # as %23")
		}
		c.workers = append(c.workers, u)
	}
	if len(c.workers) == 0 {
		return nil, errors.New("the URL of Kafka Connect is missing")
	}
	return c, nil
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Status is the state of a connector or a task.
type Status struct {
	State  string // RUNNING, PAUSED, STOPPED, FAILED, RESTARTING or UNASSIGNED
	Worker string `json:"worker_id"`
	Trace  string // of a failure, without the secrets that could be recognized
}

// Task is a task of a connector.
type Task struct {
	ID int
	Status
}

// Connector is a connector with its tasks.
type Connector struct {
	Name, Type, Class string
	Status
	Tasks []Task
}

// Connectors returns all connectors, sorted by name.
func (c *Client) Connectors(ctx context.Context) ([]Connector, error) {
	var byName map[string]struct {
		Info   struct{ Config map[string]string }
		Status struct {
			Connector Status
			Tasks     []Task
			Type      string
		}
	}
	if err := c.do(ctx, http.MethodGet, "/connectors?expand=status&expand=info", &byName); err != nil {
		return nil, err
	}
	var out []Connector
	for name, x := range byName {
		one := Connector{name, x.Status.Type, x.Info.Config["connector.class"], x.Status.Connector, x.Status.Tasks}
		one.Trace = cleanTrace(one.Trace, x.Info.Config)
		for i := range one.Tasks {
			one.Tasks[i].Trace = cleanTrace(one.Tasks[i].Trace, x.Info.Config)
		}
		slices.SortFunc(one.Tasks, func(a, b Task) int { return cmp.Compare(a.ID, b.ID) })
		out = append(out, one)
	}
	slices.SortFunc(out, func(a, b Connector) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

func cleanTrace(trace string, config map[string]string) string {
	if trace == "" {
		return ""
	}
	// It is cut at a line's end, so that no part of a secret stays.
	if len(trace) > maxTraceBytes {
		trace = trace[:strings.LastIndexByte(trace[:maxTraceBytes], '\n')+1] + "..."
	}
	return bundle.HideSecretsIn(trace, secretsOf(config))
}

// Pause stops the work of a connector and its tasks, until it is resumed.
func (c *Client) Pause(ctx context.Context, name string) error {
	return c.do(ctx, http.MethodPut, "/connectors/"+url.PathEscape(name)+"/pause", nil)
}

// Resume ends the pause of a connector, or starts one that is stopped.
func (c *Client) Resume(ctx context.Context, name string) error {
	return c.do(ctx, http.MethodPut, "/connectors/"+url.PathEscape(name)+"/resume", nil)
}

// Restart restarts a connector and its tasks, or only those of them that have failed.
func (c *Client) Restart(ctx context.Context, name string, onlyFailed bool) error {
	return c.do(ctx, http.MethodPost, fmt.Sprintf("/connectors/%s/restart?includeTasks=true&onlyFailed=%t", url.PathEscape(name), onlyFailed), nil)
}

// do sends a request to the first worker that answers. All of these requests may be repeated.
func (c *Client) do(ctx context.Context, method, path string, out any) (err error) {
	for _, worker := range c.workers {
		var response *http.Response
		var body []byte
		if response, body, err = c.send(ctx, worker, method, path); err != nil {
			err = fmt.Errorf("no answer from Kafka Connect at %s: %w. Check that the worker runs, and its URL in console.connect.url or --connect", worker.Host, err)
			continue
		}
		switch status := response.StatusCode; {
		case status == http.StatusUnauthorized || status == http.StatusForbidden:
			return fmt.Errorf("the worker at %s refuses the login (%d); put a user and a password into its URL", worker.Host, status)
		case status == http.StatusConflict:
			return errors.New("the workers of Kafka Connect are rebalancing; try again in a moment")
		case status/100 != 2: // the message may quote a configuration
			return fmt.Errorf("the worker at %s answers with status %d; its log has the reason", worker.Host, status)
		case len(body) > maxResponseBytes:
			return fmt.Errorf("the answer of the worker at %s has more than %d MiB", worker.Host, maxResponseBytes>>20)
		case out != nil && json.Unmarshal(body, out) != nil:
			return fmt.Errorf("the answer of %s is not that of Kafka Connect 2.3 or later; check the URL", worker.Host)
		}
		return nil
	}
	return err
}

func (c *Client) send(ctx context.Context, worker *url.URL, method, path string) (*http.Response, []byte, error) {
	if method == http.MethodGet {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, workerTimeout)
		defer cancel()
	}
	request, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(worker.String(), "/")+path, nil)
	var response *http.Response
	if err == nil {
		request.Header.Set("Content-Type", "application/json")
		response, err = c.http.Do(request)
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok { // it has the user
		err = withURL.Err
	}
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	return response, body, err
}
