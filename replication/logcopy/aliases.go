// Package logcopy has the former names of the types that the exported API of package storage uses.
//
// Deprecated: use package [github.com/kraftgo/kraftgo/storage/logcopy].
package logcopy

import "github.com/kraftgo/kraftgo/storage/logcopy"

// Compaction is the former name of [logcopy.Compaction].
//
// Deprecated: use package storage/logcopy.
type Compaction = logcopy.Compaction

// Decision is the former name of [logcopy.Decision].
//
// Deprecated: use package storage/logcopy.
type Decision = logcopy.Decision

// Description is the former name of [logcopy.Description].
//
// Deprecated: use package storage/logcopy.
type Description = logcopy.Description

// EpochEnds is the former name of [logcopy.EpochEnds].
//
// Deprecated: use package storage/logcopy.
type EpochEnds = logcopy.EpochEnds

// Kind is the former name of [logcopy.Kind].
//
// Deprecated: use package storage/logcopy.
type Kind = logcopy.Kind

// Position is the former name of [logcopy.Position].
//
// Deprecated: use package storage/logcopy.
type Position = logcopy.Position

// Receiver is the former name of [logcopy.Receiver].
//
// Deprecated: use package storage/logcopy.
type Receiver = logcopy.Receiver

// These are the former names of the kinds of decision.
//
// Deprecated: use package storage/logcopy.
const (
	Wait       = logcopy.Wait
	Continue   = logcopy.Continue
	Begin      = logcopy.Begin
	Truncate   = logcopy.Truncate
	BeginAgain = logcopy.BeginAgain
	Fail       = logcopy.Fail
)
