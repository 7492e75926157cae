package backupstatus

import (
	"fmt"
	"regexp"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const maxMarks = 100

var markName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9._-]{0,63}$`)

// CheckMarkName returns an error unless a mark may have a name.
func CheckMarkName(name string) error {
	if !markName.MatchString(name) {
		return fmt.Errorf("%.80q is no name for a mark: want a letter, and then at most 63 letters, digits, dots, dashes or underscores", name)
	}
	return nil
}

// CheckNewMark returns why a backup with some number of marks takes no new one with a name, or nil.
func CheckNewMark(name string, exists bool, marks int) error {
	switch {
	case exists:
		return fmt.Errorf("the mark %s exists: choose another name, or remove it with 'kraftgo bucket unmark %s'", name, escape.Argument(name))
	case marks >= maxMarks:
		return fmt.Errorf("a backup has at most %d marks: remove one with 'kraftgo bucket unmark'", maxMarks)
	}
	return nil
}
