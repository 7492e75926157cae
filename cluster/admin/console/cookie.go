package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"regexp"
	"strings"
)

// A browser sends a cookie to every port of a host, but only to paths below the cookie's own. So the
// pages of a session with a cookie are below a base: a random path that no other server knows.
//
// A bookmark or a colleague's link lacks the browser's base, and leads to a page without a session.
// The script goes on from there to the base that it has in local storage, which is separate for each port.

var basePattern = regexp.MustCompile(`^(/s/[A-Z2-7]{26,})/`)

// newBase returns a base, which begins with the root of a request.
func newBase(r *http.Request) string { return rootOf(r) + "/s/" + rand.Text() }

type baseKey struct{}

// cutBase returns a request whose path lacks its base. baseOf returns that.
func cutBase(r *http.Request) *http.Request {
	match := basePattern.FindStringSubmatch(r.URL.EscapedPath())
	if match == nil {
		return r
	}
	r = r.Clone(context.WithValue(r.Context(), baseKey{}, rootOf(r)+match[1]))
	r.URL.Path, r.URL.RawPath = strings.TrimPrefix(r.URL.Path, match[1]), strings.TrimPrefix(r.URL.RawPath, match[1])
	return r
}

// baseOf returns the base of a request's URL; "" if it had none.
func baseOf(r *http.Request) string {
	base, _ := r.Context().Value(baseKey{}).(string)
	return base
}

// prefixOf returns all that was cut from the path of a request: its base, or else its root.
func prefixOf(r *http.Request) string { return cmp.Or(baseOf(r), rootOf(r)) }

// redirect leads to a path below the request's base.
func redirect(w http.ResponseWriter, r *http.Request, path string) {
	http.Redirect(w, r, prefixOf(r)+path, http.StatusSeeOther)
}

// cookieName has the port, so that the consoles of one host do not read each other's cookies.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	if isEncrypted(r) {
		return "__Secure-kraftgo-console-" + port
	}
	return "kraftgo-console-" + port
}

// cookieValue returns "" if the request has no such cookie.
func cookieValue(r *http.Request, name string) string {
	if cookie, err := r.Cookie(name); err == nil {
		return cookie.Value
	}
	return ""
}

func newCookie(r *http.Request, id, base string) *http.Cookie {
	return &http.Cookie{Name: cookieName(r), Value: id, Path: base + "/", HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: isEncrypted(r)}
}

// enter gives the browser the cookie of a new session, and leads it to a path below the session's base.
func (s *session) enter(w http.ResponseWriter, r *http.Request, path string) {
	http.SetCookie(w, newCookie(r, s.console.ownerPrefix()+s.id, s.base))
	if baseOf(r) != "" {
		removeCookie(w, r)
	}
	http.Redirect(w, r, s.base+path, http.StatusSeeOther)
}

func removeCookie(w http.ResponseWriter, r *http.Request) {
	cookie := newCookie(r, "", prefixOf(r))
	cookie.MaxAge = -1
	http.SetCookie(w, cookie)
}

// sessionByCookie returns nil if the request has none. A program that sends the cookie itself may leave
// out the base.
func (c *Console) sessionByCookie(r *http.Request) *sessionCore {
	id, isOwn := strings.CutPrefix(cookieValue(r, cookieName(r)), c.ownerPrefix())
	if !isOwn || id == "" {
		return nil
	}
	if s := c.findSession(id, browserOf(r)); s != nil && (baseOf(r) == "" || baseOf(r) == s.base) {
		return s
	}
	return nil
}
