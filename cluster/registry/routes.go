package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// route is a method with a path, and its handler. The result of the handler is sent as JSON, or as it is if it is a rawText.
type route struct {
	method  string
	path    []string // S stands for a subject, and * for any other parameter
	serve   func(*call) (any, error)
	changes bool
	isLocal bool // the broker that gets the request serves it
}

type rawText string

var routes []route

func init() {
	add := func(pattern string, serve func(*call) (any, error)) *route {
		method, path, _ := strings.Cut(pattern, " /")
		routes = append(routes, route{method: method, path: strings.Split(path, "/"), serve: serve, changes: method == http.MethodPut || method == http.MethodDelete})
		return &routes[len(routes)-1]
	}
	constant := func(v any) func(*call) (any, error) { return func(*call) (any, error) { return v, nil } }
	add("GET /schemas/ids/*", (*call).getSchema).isLocal = true
	add("GET /schemas/ids/*/schema", (*call).getSchemaText).isLocal = true
	add("GET /schemas/guids/*", (*call).getSchema).isLocal = true
	add("GET /kraftgo/known/*/*", (*call).getKnown)
	add("GET /schemas/ids/*/subjects", (*call).getSubjectsOfSchema)
	add("GET /schemas/ids/*/versions", (*call).getVersionsOfSchema)
	add("GET /schemas", (*call).listSchemas)
	add("GET /subjects", (*call).listSubjects)
	add("POST /subjects/S", (*call).lookUp)
	add("DELETE /subjects/S", (*call).deleteSubject)
	add("GET /subjects/S/metadata", (*call).getVersionWithMetadata)
	add("GET /subjects/S/versions", (*call).listVersions)
	add("POST /subjects/S/versions", (*call).register).changes = true
	add("GET /subjects/S/versions/*", (*call).getVersion)
	add("DELETE /subjects/S/versions/*", (*call).deleteVersion)
	add("GET /subjects/S/versions/*/schema", (*call).getVersionText)
	add("GET /subjects/S/versions/*/referencedby", (*call).listReferrers)
	add("POST /compatibility/subjects/S/versions", (*call).checkCompatibility)
	add("POST /compatibility/subjects/S/versions/*", (*call).checkCompatibility)
	for _, subject := range []string{"", "/S"} {
		add("GET /config"+subject, (*call).getConfig)
		add("PUT /config"+subject, (*call).putConfig)
		add("DELETE /config"+subject, (*call).deleteConfig)
		add("GET /mode"+subject, (*call).getMode)
		add("PUT /mode"+subject, (*call).putMode)
		add("DELETE /mode"+subject, (*call).deleteMode)
	}
	add("GET /kraftgo/subjects", (*call).pageSubjects)
	add("GET /kraftgo/settings", (*call).listSettings)
	add("GET /kraftgo/accepted/*/*", (*call).getAccepted)
	add("POST /kraftgo/import", (*call).importAll).changes = true
	add("GET /", constant(struct{}{})).isLocal = true
	add("GET /v1/metadata/id", (*call).getClusterID).isLocal = true
	add("GET /v1/metadata/version", (*call).getRelease).isLocal = true
	add("GET /contexts", constant([]string{"."})).isLocal = true
	add("GET /schemas/types", constant([]schema.Format{schema.JSON, schema.Protobuf, schema.Avro})).isLocal = true
}

// unsupported names the parts of Confluent's API that are left out, by the start of their paths.
var unsupported = map[string]string{
	"associations": "associations", "exporters": "exporters; a mirror copies schemas", "dek-registry": "registry of keys",
	"contexts": "contexts but the default one", "catalog": "tags",
}

// call is one run of a request.
type call struct {
	s   *Service
	ctx context.Context
	Request
	route   *route
	query   url.Values
	subject string   // of the path, or ""
	params  []string // the other parameters of the path
	isEmpty bool     // the registry has no topic yet, and changes are only tried

	isLookup bool                  // the request only asks for the version of a schema
	findable map[int32]bool        // the numbers of the versions that a lookup may find; nil: all
	parsed   *parsed               // the schema of the request
	checked  map[checkKey][]string // why that is not compatible with others
}

func (s *Service) newCall(ctx context.Context, r Request) (*call, error) {
	if len(r.URL) > maxURLBytes {
		return nil, failure(subjects.CodeBadRequest, "A URL has at most %d bytes.", maxURLBytes)
	}
	path, query, _ := strings.Cut(r.URL, "?")
	// Clients join a base URL that ends with a slash, and a path that begins with one.
	parts := slices.DeleteFunc(strings.Split(path, "/"), func(part string) bool { return part == "" })
	if len(parts) == 0 {
		parts = []string{""}
	}
	c, isKnown := &call{s: s, ctx: ctx, Request: r}, false
	for i := range routes {
		if route := &routes[i]; slices.EqualFunc(route.path, parts, func(want, part string) bool { return want == part || want == "*" || want == "S" }) {
			if isKnown = true; route.method == r.Method {
				c.route = route
				break
			}
		}
	}
	switch {
	case c.route != nil:
	case isKnown:
		return nil, failure(subjects.CodeWrongMethod, "This path does not take the method %q.", r.Method)
	case unsupported[parts[0]] != "":
		return nil, failure(subjects.CodeNoRoute, "This registry has no %s.", unsupported[parts[0]])
	default:
		return nil, failure(subjects.CodeNoRoute, "There is no such path. 'kraftgo manual schemas' lists those of this registry.")
	}
	var err error
	if query != "" {
		if c.query, err = url.ParseQuery(query); err != nil {
			return nil, failure(subjects.CodeBadRequest, "The query cannot be read: %v.", err)
		}
	}
	for i, kind := range c.route.path {
		if kind != "S" && kind != "*" {
			continue
		}
		value, err := url.PathUnescape(parts[i])
		if err != nil {
			return nil, failure(subjects.CodeBadRequest, "The path cannot be read: %v.", err)
		}
		if kind == "*" {
			c.params = append(c.params, value)
		} else if c.subject, err = cleanSubject(value); err != nil {
			return nil, err
		}
	}
	return c, nil
}

const maxSubjectBytes = 1000

// cleanSubject returns a subject without the name of the default context, or an error if it is not valid.
func cleanSubject(name string) (string, error) {
	name = strings.TrimPrefix(name, ":.:")
	switch {
	case strings.HasPrefix(name, ":.") || strings.HasPrefix(name, ":*:"):
		return "", failure(subjects.CodeInvalidSubject, "The subject %q is in a context, and this registry has only the default context.", name)
	case name == "" || len(name) > maxSubjectBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return "", failure(subjects.CodeInvalidSubject, "The name of a subject has 1 to %d bytes of UTF-8, and no control characters.", maxSubjectBytes)
	}
	return name, nil
}

// respond runs the handler.
func (c *call) respond() Response {
	result, err := c.route.serve(c)
	if err != nil {
		return errorResponse(err)
	}
	if text, ok := result.(rawText); ok {
		return Response{http.StatusOK, []byte(text)}
	}
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(result); err != nil {
		return errorResponse(err)
	}
	if body.Len() > maxResponseBytes {
		return errorResponse(responseTooLarge())
	}
	return Response{http.StatusOK, bytes.TrimSuffix(body.Bytes(), []byte("\n"))}
}

func responseTooLarge() error {
	return failure(subjects.CodeTooLarge, "The response would have more than %d MiB. Ask for a part, with offset and limit.", maxResponseBytes>>20)
}

// view returns the result of f for the newest state of the registry.
func view[T any](c *call, f func(*store.Tx) (T, error)) (out T, err error) {
	if c.isEmpty {
		return f(&store.Tx{})
	}
	err = c.s.opts.Coordinator.View(c.ctx, func(tx *store.Tx) (needsNewest bool, err error) {
		out, err = f(tx)
		return true, err
	})
	return out, err
}

// glance is view for a result that may be a moment old. An error is that of the newest state.
func glance[T any](c *call, f func(*store.Tx) (T, error)) (out T, err error) {
	if c.isEmpty {
		return f(&store.Tx{})
	}
	err = c.s.opts.Coordinator.View(c.ctx, func(tx *store.Tx) (needsNewest bool, err error) {
		out, err = f(tx)
		return false, err
	})
	return out, err
}

// update is view, and commits the changes of f.
func update[T any](c *call, f func(*store.Tx) (T, error)) (out T, err error) {
	if c.isEmpty {
		return f(&store.Tx{})
	}
	err = c.s.opts.Coordinator.Update(c.ctx, func(tx *store.Tx) (err error) {
		out, err = f(tx)
		return err
	})
	return out, err
}

// decodeBody decodes the body of the request. Unknown fields are ignored.
func (c *call) decodeBody(into any) error {
	if !utf8.Valid(c.Body) {
		return failure(subjects.CodeBadRequest, "The body of the request is not UTF-8.")
	}
	if countElements(c.Body) > maxBodyElements {
		return failure(subjects.CodeTooLarge, "A request has at most %d objects and elements of arrays.", maxBodyElements)
	}
	err := json.Unmarshal(textfile.Decode(c.Body), into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		err = fmt.Errorf("the field %q cannot be this %s", wrong.Field, wrong.Value)
	} else if ok {
		err = errors.New("it must be an object")
	}
	if err != nil {
		return failure(subjects.CodeBadRequest, "The body of the request is not the JSON that this path takes: %v. A schema is sent as a string in the field \"schema\".", err)
	}
	return nil
}

// maxBodyElements bounds the memory of a decoded body, in which two bytes can become a struct of 200.
const maxBodyElements = 100_000

// countElements returns about how many objects and elements of arrays a JSON text has.
func countElements(text []byte) (n int) {
	isInString := false
	for i := 0; i < len(text); i++ {
		switch b := text[i]; {
		case b == '"':
			isInString = !isInString
		case isInString && b == '\\':
			i++
		case isInString:
		case b == '{' || b == ',':
			n++
		case b == ':':
			n--
		}
	}
	return n
}

func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

// shows reports whether the queries deleted and deletedOnly ask for something.
func (c *call) shows(isDeleted bool) bool {
	if c.flag("deletedOnly") {
		return isDeleted
	}
	return !isDeleted || c.flag("deleted")
}

// page returns the part of a list that the queries offset and limit ask for. It is never nil.
func page[T any](c *call, list []T) []T {
	offset, _ := strconv.Atoi(c.query.Get("offset")) // as without the query if it is no number
	list = list[min(max(offset, 0), len(list)):]
	if limit, err := strconv.Atoi(c.query.Get("limit")); err == nil && limit > 0 && limit < len(list) {
		list = list[:limit]
	}
	if list == nil {
		return []T{}
	}
	return list
}

// subjectPrefix returns the query of that name, without the marks for all contexts and for the default one.
func (c *call) subjectPrefix() string {
	prefix := strings.TrimPrefix(strings.TrimPrefix(c.query.Get("subjectPrefix"), ":*:"), ":.:")
	return strings.ReplaceAll(prefix, "\x00", "\x01") // neither is in a subject
}
