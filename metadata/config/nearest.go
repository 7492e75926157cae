package config

import "strconv"

// Nearest returns the value that is in force for a valid value of a setting with whole numbers.
func (k *Key) Nearest(n int64) int64 {
	switch {
	case k.TakesLess && float64(n) < k.Min:
		return int64(k.Min)
	case k.TakesMore && float64(n) > k.Max:
		return int64(k.Max)
	}
	return n
}

// Substitute returns the value that is in force instead of a valid value. ok is false if that is the value itself.
func (k *Key) Substitute(value string) (nearest int64, ok bool) {
	n, err := strconv.ParseInt(k.Canonical(value), 10, 64)
	nearest = k.Nearest(n)
	return nearest, err == nil && nearest != n
}
