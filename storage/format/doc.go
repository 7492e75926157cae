// Package format has the names and the layouts of the small files of a log directory, which
// FORMAT.md of package storage describes. A node and the tools of package inspect both use it, so
// they cannot disagree about a file. It only converts bytes, and opens no file.
//
// The parsers of text files accept what a node accepts. A tool that wants the exact bytes encodes
// the result again, and compares.
package format
