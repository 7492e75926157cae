// Package configcmd has the commands that read and change how a cluster is configured: config for
// single settings, and export and apply for files.
package configcmd
