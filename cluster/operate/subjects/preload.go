package subjects

import (
	"context"
	"net/url"
	"strconv"
)

// versionName names a version of a subject.
type versionName struct {
	subject string
	number  int32
}

// maxPreloadedVersions is how many versions one request of Preload asks for.
const maxPreloadedVersions = 1000

// Preload reads the live versions of many subjects in a few requests. It returns a client that answers
// [Client.Version] from them, and so is for one job. The parameter all is the result of [Client.Subjects]
// without a prefix, from kraftgo's registry. A version that Preload misses is requested when it is needed.
func (c *Client) Preload(ctx context.Context, all []Subject, isWanted func(subject string) bool) *Client {
	out := *c
	out.preloaded = map[versionName]Version{}
	for first, limit := 0, maxPreloadedVersions; first < len(all) && ctx.Err() == nil; {
		if !isWanted(all[first].Name) {
			first++
			continue
		}
		end, count := nextPage(all, first, limit, isWanted)
		query := url.Values{"limit": {strconv.Itoa(max(count, 1))}}
		if first > 0 {
			query.Set("after", all[first-1].Name)
		}
		versions, err := get[[]Version](ctx, c, "/schemas?"+query.Encode())
		if Code(err) == CodeTooLarge && end > first+1 {
			limit = count / 2
			continue
		}
		if err != nil && Code(err) != CodeTooLarge {
			break // the requests for single versions report it, with the subject that it concerns
		}
		for _, v := range versions {
			out.preloaded[versionName{v.Subject, v.Number}] = v
		}
		first = end
	}
	return &out
}

// nextPage returns where a page ends that begins with a wanted subject, and its number of live versions. It
// ends with a wanted subject too, and has at most limit versions unless its first subject has more.
func nextPage(all []Subject, first, limit int, isWanted func(string) bool) (end, count int) {
	sum := 0
	for i := first; i < len(all); i++ {
		if sum += len(all[i].Live()); sum > limit && i > first {
			break
		}
		if isWanted(all[i].Name) {
			end, count = i+1, sum
		}
	}
	return end, count
}

// Preloaded returns a version if [Client.Preload] has read it. It sends no request.
func (c *Client) Preloaded(subject string, number int32) (v Version, ok bool) {
	v, ok = c.preloaded[versionName{subject, number}]
	return v, ok
}
