package console

import (
	"net/http"
	"slices"
)

// Sibling is one of the consoles that a command serves for several clusters. Each has a port and sessions of its own.
type Sibling struct {
	Name    string
	URL     string // without a slash at the end
	Console *Console
}

// SetSiblings lets the users of a console with [Options.OnToken] enter the others. It must be called before the first request.
func (c *Console) SetSiblings(all []Sibling) {
	c.siblings = slices.DeleteFunc(slices.Clone(all), func(s Sibling) bool { return s.Console == c })
}

func (c *Console) siblingLinks() (out []link) {
	for _, s := range c.siblings {
		out = append(out, link{Text: s.Name, URL: withParams("/switch", "to", s.Name)})
	}
	return out
}

// switchCluster leads to another console with its present token. Only a link of this console may do that.
func switchCluster(v *visit) {
	i := slices.IndexFunc(v.console.siblings, func(s Sibling) bool { return s.Name == v.param("to") })
	if site := v.r.Header.Get("Sec-Fetch-Site"); i < 0 || site != "" && site != "same-origin" {
		refuse(v.w, http.StatusNotFound, "There is no such cluster", "With several profiles, 'kraftgo console' has links to them on its pages.")
		return
	}
	to := v.console.siblings[i]
	to.Console.sessions.mu.Lock()
	token := to.Console.sessions.token
	to.Console.sessions.mu.Unlock()
	http.Redirect(v.w, v.r, to.URL+"/?token="+token, http.StatusSeeOther)
}
