// Package storagecmd has 'kraftgo storage', which dumps, checks and repairs the files of a node.
package storagecmd
