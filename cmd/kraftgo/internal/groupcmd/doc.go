// Package groupcmd has 'kraftgo group', for consumer groups, share groups and streams groups.
package groupcmd
