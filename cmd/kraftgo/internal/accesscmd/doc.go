// Package accesscmd has the commands for who may use a cluster, and how: user, acl, quota and cert
// for its operators, and profile, login and logout for its clients.
package accesscmd
