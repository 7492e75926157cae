// Package protection protects the listeners of one node. It reads their keys and SASL mechanisms,
// issues the node's certificate in a secure cluster, ends the sessions whose credentials have
// changed, and replaces the cluster's secret while the node runs.
//
// A start calls [Security.OpenAuthority], [Security.IssueCertificate] and [Security.Protect], in this
// order, before it binds a port. If a key or a mechanism cannot be used, the node does not start.
package protection
