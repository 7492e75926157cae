// Package manual embeds the pages of this folder for 'kraftgo manual'. It is not meant for other
// programs.
package manual

import "embed"

// Files are the pages of the manual. Each begins with a title, a blank line and a summary of one
// line.
//
//go:embed *.md
var Files embed.FS
