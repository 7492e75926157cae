// Package bundle collects what a bug report needs from the brokers and their admin listeners, and
// removes the secrets from it.
package bundle
