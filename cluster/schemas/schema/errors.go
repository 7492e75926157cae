package schema

import (
	"errors"
	"fmt"
	"strings"
)

// PlacedError is a fault at a place in a text. Both numbers begin at 1, and columns count characters.
type PlacedError struct {
	Line, Column int
	Cause        error
}

// Error implements error.
func (e *PlacedError) Error() string {
	return fmt.Sprintf("line %d, column %d: %v", e.Line, e.Column, e.Cause)
}

// Unwrap returns the cause.
func (e *PlacedError) Unwrap() error { return e.Cause }

// ErrTextEnds is wrapped by the error for a JSON text that is incomplete.
var ErrTextEnds = errors.New("the text ends")

// Released commands recognize the following reasons in a node's response by their words; see FORMAT.md.

const noID = "does not begin with the id of a schema"

// ErrNoID is why a broker refuses a record that no serializer for a registry has written.
var ErrNoID = errors.New("it " + noID + ", as the serializers for a schema registry write it")

// LacksID reports whether a broker's message has [ErrNoID].
func LacksID(message string) bool { return strings.Contains(message, noID) }

// AddReference is in the advice of each error that a reference to another schema would fix.
const AddReference = "add a reference"

// LacksReference reports whether the reason why a schema is invalid has [AddReference].
func LacksReference(reason string) bool { return strings.Contains(reason, AddReference) }
