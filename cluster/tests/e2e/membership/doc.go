// Package membership tests with whole nodes how a cluster forms, who votes, how brokers leave and
// return, and how the metadata reaches them.
package membership
