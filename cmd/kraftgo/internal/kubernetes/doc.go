// Package kubernetes has what the hooks and init containers of the Helm chart do: it reads a few
// facts from Kubernetes, and takes the brokers of pods out of a cluster before these pods go.
//
// A node itself never calls Kubernetes, and its container has no token for that.
package kubernetes
