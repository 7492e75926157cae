package bounds

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// Client says who asks for a new entry.
type Client struct {
	User     string `json:"user"`
	Address  string `json:"address"`
	ClientID string `json:"-"`
	Name     string `json:"-"` // of the topic, group or transactional id
}

const (
	halfLife     = 10 * time.Minute // of a demand
	maxDemands   = 1024             // in one table
	maxTextBytes = 128              // of each part of a key
)

// address returns the key for all applications of the client's user at its address.
func (c Client) address() Client { return Client{User: cut(c.User), Address: cut(c.Address)} }

// application returns the key for the client and those like it.
func (c Client) application() Client {
	key := c.address()
	key.ClientID = stem(cut(c.ClientID))
	key.Name = stem(cut(c.Name))
	return key
}

func cut(s string) string { return s[:min(len(s), maxTextBytes)] }

// stem returns a name up to its first word with a digit. That leaves out counters, times and UUIDs.
func stem(name string) string {
	digit := strings.IndexAny(name, "0123456789")
	if digit < 0 {
		return name
	}
	return name[:strings.LastIndexAny(name[:digit], "-_.:/ ")+1]
}

// demands has the bytes that clients have lately asked for. Refused requests count too, so an
// offender that goes on stays one.
type demands map[Client]*int64

// add counts a request, and returns the client's demand.
func (d demands) add(c Client, bytes int64) int64 {
	sum := d[c]
	if sum == nil {
		if len(d) == maxDemands {
			d.forgetSmallerHalf()
		}
		sum = new(int64)
		// The texts may be parts of far longer ones.
		d[Client{strings.Clone(c.User), strings.Clone(c.Address), strings.Clone(c.ClientID), strings.Clone(c.Name)}] = sum
	}
	*sum += bytes
	return *sum
}

func (d demands) forgetSmallerHalf() {
	sums := make([]int64, 0, len(d))
	for _, sum := range d {
		sums = append(sums, *sum)
	}
	slices.Sort(sums)
	maps.DeleteFunc(d, func(_ Client, sum *int64) bool { return *sum <= sums[len(sums)/2] })
}

func (d demands) halve() {
	for c, sum := range d {
		*sum /= 2
		if *sum == 0 {
			delete(d, c)
		}
	}
}

// largest returns the client with the largest demand, and its part of all demands; nil: there is none.
func (d demands) largest() (top *Client, percent int64) {
	var most, total int64
	for c, sum := range d {
		total += *sum
		if *sum > most {
			top, most = &c, *sum
		}
	}
	return top, most * 100 / max(total, 1)
}
