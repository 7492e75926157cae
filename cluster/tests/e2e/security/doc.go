// Package security tests with whole nodes the logins, ACLs, quotas, tokens and secrets of a cluster,
// and the settings that a start keeps.
package security
