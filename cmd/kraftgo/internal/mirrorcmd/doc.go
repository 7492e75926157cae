// Package mirrorcmd has 'kraftgo mirror', for topics that follow another cluster.
package mirrorcmd
