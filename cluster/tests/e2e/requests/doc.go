// Package requests tests with whole nodes how the requests of clients are served: records, offsets,
// settings, their limits and their metrics.
package requests
