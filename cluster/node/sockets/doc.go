// Package sockets reads the settings of a node's listeners, binds its ports, and finds the addresses
// that clients and other nodes get. A port that a setting or an earlier start names must be free. A
// default port moves up in steps of ten until one is.
package sockets
