// Package duties tests, on real nodes, that background work which fails or hangs shows in the
// cluster's health and in the metrics until it works again, and that the health says what it could
// not find out.
package duties
