package protocol

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The routes are read from the source, so that a new one is in the test of the doors at once.

type endpointRoute struct{ door, method, path string }

// doorOfPackage has the packages below cluster that may serve HTTP.
var doorOfPackage = map[string]string{"node": "admin", "admin": "admin", "admin/console": "console", "registry": "registry"}

// publicRoutes are the routes of the console that need no login.
var publicRoutes = []string{"GET /", "GET /static/", "GET /login", "POST /login", "POST /logout"}

// computedRoutes has each call that adds a route whose pattern is no literal, by its package and first argument.
var computedRoutes = []string{
	`admin path`, `admin "GET "+path`, `admin/console pattern`, // their patterns are literals elsewhere
	`admin/console "GET "+signOnPath`, `admin/console "GET "+CallbackPath`, // a login begins and ends here
}

var (
	routeLiteral = regexp.MustCompile(`"(?:(GET|HEAD|POST|PUT|PATCH|DELETE) (/[^" ]*)|(/debug/[^" ]*))"`)
	routeCall    = regexp.MustCompile(`(?:(?i:mux)\.Handle|\.HandleFunc|\.HandleDebug)\(([^,]+),`)
	httpServer   = regexp.MustCompile(`http\.(Server\{|Serve\(|ListenAndServe|NewServeMux)`)
	parameter    = regexp.MustCompile(`\{\w+\}|\*`)
)

func findRoutes(t *testing.T) (routes []endpointRoute) {
	tree := os.DirFS("../..")
	unseen := slices.Clone(computedRoutes)
	err := fs.WalkDir(tree, ".", func(name string, _ fs.DirEntry, err error) error {
		if name == "tests" || name == "security/sso" { // these serve HTTP, but not in a node
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(tree, name)
		door := doorOfPackage[path.Dir(name)]
		if door == "" {
			if httpServer.Match(source) {
				t.Errorf("%s serves HTTP; add its door to doorOfPackage and doorCases", name)
			}
			return err
		}
		for _, call := range routeCall.FindAllStringSubmatch(string(source), -1) {
			if i := slices.Index(unseen, path.Dir(name)+" "+call[1]); i >= 0 {
				unseen = slices.Delete(unseen, i, i+1)
			} else if !routeLiteral.MatchString(call[1]) {
				t.Errorf(`%s adds the route %s; write it as "METHOD /path", so that the test of the doors finds it`, name, call[1])
			}
		}
		routes = append(routes, routesIn(door, string(source))...)
		return err
	})
	if err != nil || len(routes) < 60 {
		t.Fatalf("found %d routes, with the error %v; want at least 60", len(routes), err)
	}
	return routes
}

func routesIn(door, source string) (routes []endpointRoute) {
	for _, match := range routeLiteral.FindAllStringSubmatch(source, -1) {
		route := endpointRoute{door, cmp.Or(match[1], "GET"), match[2] + match[3]}
		if door == "console" && slices.Contains(publicRoutes, route.method+" "+route.path) {
			continue
		}
		if route.path == "/healthz" || route.path == "/readyz" {
			route.door = "probe"
		}
		route.path = parameter.ReplaceAllString(strings.TrimSuffix(route.path, "{$}"), "1")
		routes = append(routes, route)
	}
	return routes
}
