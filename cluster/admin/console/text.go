package console

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

func formatCount(n int64) string { return plural.Thousands(n) }

// formatAmount returns a rate or a count, with a decimal if it is small.
func formatAmount(x float64) string {
	if x < 10 {
		return strconv.FormatFloat(math.Round(x*10)/10, 'f', -1, 64)
	}
	return formatCount(int64(math.Round(x)))
}

func formatBytes(n float64) string { return operate.FormatBytes(int64(n)) }

func formatMillis(ms float64) string {
	for _, unit := range []struct {
		name        string
		size, least float64
	}{{"d", 864e5, 2}, {"h", 36e5, 2}, {"min", 6e4, 2}, {"s", 1e3, 1}} {
		if ms >= unit.size*unit.least {
			return formatAmount(ms/unit.size) + " " + unit.name
		}
	}
	return formatAmount(ms) + " ms"
}

func formatTime(millis int64) string {
	if millis < 0 {
		return "-"
	}
	return time.UnixMilli(millis).UTC().Format("2006-01-02 15:04:05.000Z")
}

// counted is like plural.Count, with commas between the thousands.
func counted[N plural.Integer](n N, noun string) string {
	return formatCount(int64(n)) + " " + plural.Noun(n, noun)
}

func itoa[N int | int32 | int64](n N) string { return strconv.FormatInt(int64(n), 10) }

type piece struct {
	Text      string
	IsCommand bool
	URL       string
}

var quotedCommand = regexp.MustCompile(`'kraftgo\s[^']*'`)

// splitCommands splits a sentence at the commands in it, so that a page can set them in another font.
func splitCommands(sentence string) (out []piece) {
	sentence = escape.Line(sentence)
	end := 0
	for _, at := range quotedCommand.FindAllStringIndex(sentence, -1) {
		out, end = append(out, piece{Text: sentence[end:at[0]]}, piece{Text: sentence[at[0]+1 : at[1]-1], IsCommand: true}), at[1]
	}
	return append(out, piece{Text: sentence[end:]})
}

func lacksRight(err error) bool {
	return slices.ContainsFunc([]error{kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed},
		func(code error) bool { return errors.Is(err, code) })
}

// explain returns the text of an error for a page.
func explain(err error) string {
	var code *kerr.Error
	switch {
	case lacksRight(err) && errors.As(err, &code):
		return fmt.Sprintf("No ACL gives you this permission (%s). A super user can add one with 'kraftgo acl grant', or on the Security page.", code.Message)
	case errors.Is(err, context.DeadlineExceeded):
		return "The cluster did not answer in time."
	}
	return err.Error()
}

// command returns a kraftgo command for the session's cluster. The flags must be escaped already.
func (s *session) command(name string, arguments []string, flags ...string) string {
	return "kraftgo " + name + " " + strings.TrimSpace(escape.Arguments(arguments, append(flags[:len(flags):len(flags)], s.flags)...))
}

func flag(name, value string) string { return "--" + name + " " + escape.Word(value) }
