package jsonschema

import (
	"fmt"
	"net/mail"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
)

// maxFormattedBytes limits the strings whose format is checked, since the parsers for them count no memory.
const maxFormattedBytes = 8 << 10

// checkFormat checks the keyword format of a string, if the caller has asked for that.
func (v *validator) checkFormat(n *node, x jsontext.Value, at visit) verdict {
	if n.format == "" || v.scrutiny == nil || !v.scrutiny.ChecksFormats {
		return yes
	}
	fits, text := formats[n.format], v.text(x)
	if fits == nil || len(text) > maxFormattedBytes || !v.budget.Spend(4*len(text)) {
		return v.guess("format", n.format)
	}
	if fits(string(text)) {
		return yes
	}
	return v.refuse(at, func() string { return fmt.Sprintf("the string does not have the format %q", n.format) })
}

const (
	pointerSyntax      = `(/([^~/]|~[01])*)*`
	durationTimeSyntax = `(T(\d+H(\d+M)?|\d+M)(\d+(\.\d+)?S)?|T\d+(\.\d+)?S)`
	durationDateSyntax = `(\d+Y(\d+M)?(\d+D)?|\d+M(\d+D)?|\d+D)`
	labelSyntax        = `[a-zA-Z\d]([a-zA-Z\d-]{0,61}[a-zA-Z\d])?`
)

var formats = map[string]func(string) bool{
	"date":      isDate,
	"time":      isTime,
	"date-time": isDateTime,
	// A duration may skip units and have a fraction of a second, as Java writes it.
	"duration":              matchesWhole(`P(\d+W|` + durationDateSyntax + durationTimeSyntax + `?|` + durationTimeSyntax + `)`),
	"email":                 func(s string) bool { return isASCII(s) && isEmail(s) },
	"idn-email":             isEmail,
	"hostname":              func(s string) bool { return len(s) <= 253 && hasLabels(s) },
	"ipv4":                  func(s string) bool { return parseAddress(s).Is4() },
	"ipv6":                  func(s string) bool { return parseAddress(s).Is6() },
	"iri":                   isIRI,
	"iri-reference":         isIRIReference,
	"uri":                   func(s string) bool { return isASCII(s) && isIRI(s) },
	"uri-reference":         func(s string) bool { return isASCII(s) && isIRIReference(s) },
	"uuid":                  matchesWhole(`[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`),
	"json-pointer":          matchesWhole(pointerSyntax),
	"relative-json-pointer": matchesWhole(`(0|[1-9]\d*)(#|` + pointerSyntax + `)`),
}

var (
	hasLabels     = matchesWhole(labelSyntax + `(\.` + labelSyntax + `)*`)
	hasTimeSyntax = matchesWhole(`([01]\d|2[0-3]):[0-5]\d:([0-5]\d|60)(\.\d+)?([zZ]|[+-]([01]\d|2[0-3]):[0-5]\d)`)
	hasIRISyntax  = matchesWhole("([^\\x00-\\x20\\x7f\"<>\\\\^`{|}%]|%[[:xdigit:]]{2})*")
	hasScheme     = matchesWhole(`[a-zA-Z][a-zA-Z\d+.-]*:.*`)
)

// matchesWhole compiles an expression at its first use, since few runs of the program need it.
func matchesWhole(expression string) func(string) bool {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("^(?:" + expression + ")$") })
	return func(s string) bool { return compiled().MatchString(s) }
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r > unicode.MaxASCII })
}

func isDate(s string) bool {
	_, err := time.Parse(time.DateOnly, s)
	return err == nil
}

func isTime(s string) bool {
	if !hasTimeSyntax(s) {
		return false
	}
	before, after, isLeapSecond := strings.Cut(strings.ToUpper(s), ":60")
	if !isLeapSecond {
		return true
	}
	t, err := time.Parse("15:04:05Z07:00", before+":59"+after)
	return err == nil && t.UTC().Format(time.TimeOnly) == "23:59:59"
}

func isDateTime(s string) bool {
	i := strings.IndexAny(s, "Tt")
	return i >= 0 && isDate(s[:i]) && isTime(s[i+1:])
}

func isEmail(s string) bool {
	// In brackets, an address can have no name or comment beside it.
	_, err := mail.ParseAddress("<" + s + ">")
	return err == nil && s == strings.TrimSpace(s)
}

// parseAddress returns the zero value unless s is an IP address without a zone.
func parseAddress(s string) netip.Addr {
	address, err := netip.ParseAddr(s)
	if err != nil || address.Zone() != "" {
		return netip.Addr{}
	}
	return address
}

func isIRI(s string) bool { return hasScheme(s) && isIRIReference(s) }

func isIRIReference(s string) bool {
	_, err := url.Parse(s)
	return err == nil && hasIRISyntax(s)
}
