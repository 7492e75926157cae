// Package protocol tests with whole nodes what clients get from them. A file's name begins with its subject:
//
//   - requests: records, offsets, settings, their limits and their metrics;
//   - security: the logins, ACLs, quotas, tokens and secrets of a cluster, and the settings that a start keeps;
//   - clientlogin: the logins of our own clients.
package protocol
