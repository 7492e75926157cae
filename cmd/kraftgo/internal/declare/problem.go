package declare

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Place is a line of a file. Its zero value stands for something that is in no file.
type Place struct {
	File string `json:"file,omitempty"`
	Line int    `json:"line,omitempty"` // from 1; 0: the whole file
}

// String returns the place as FILE:LINE.
func (p Place) String() string {
	if p.Line == 0 {
		return p.File
	}
	return fmt.Sprintf("%s:%d", p.File, p.Line)
}

// Problem is a mistake in a file, a reason why a plan cannot be applied, or a note.
type Problem struct {
	Place
	Text  string `json:"text"`
	cause error  // a broker's error; may be nil
}

func problemf(at Place, format string, args ...any) Problem {
	return Problem{Place: at, Text: fmt.Sprintf(format, args...)}
}

// String returns the problem as one line for a terminal.
func (p Problem) String() string {
	if p.File == "" {
		return escape.Line(p.Text)
	}
	return escape.Line(p.Place.String() + ": " + p.Text)
}

// Problems is an error with a line for each problem.
type Problems []Problem

func (list *Problems) addOnce(p Problem) {
	if !slices.Contains(*list, p) {
		*list = append(*list, p)
	}
}

// maxListedProblems is how many problems the text of an error has.
const maxListedProblems = 20

// Error implements error.
func (list Problems) Error() string {
	var lines []string
	for _, p := range list[:min(len(list), maxListedProblems)] {
		lines = append(lines, p.String())
	}
	if more := len(list) - maxListedProblems; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(lines, "\n")
}

// Unwrap returns the errors of brokers that are behind the problems.
func (list Problems) Unwrap() (causes []error) {
	for _, p := range list {
		if p.cause != nil {
			causes = append(causes, p.cause)
		}
	}
	return causes
}
