// Package access manages the ACLs, SCRAM users and client quotas of a cluster, and explains whether
// a principal may do an operation.
package access
