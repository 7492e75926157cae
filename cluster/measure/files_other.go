//go:build !unix

package measure

// maxOpenFiles returns 0: Windows has no such limit that a program could read.
func maxOpenFiles() int64 { return 0 }

func openFiles() int64 { return 0 }
