package syntax

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const (
	minPasswordLength  = 8
	minPasswordVariety = 4 // different characters
)

// commonPasswords are refused in upper and lower case, and with digits or exclamation marks after
// them. Programs that guess passwords try them first.
var commonPasswords = []string{"password", "passwort", "passw0rd", "admin", "administrator", "kafka", "kraftgo", "secret", "changeme", "letmein", "welcome", "qwerty", "qwertyui", "qwertyuiop"}

// ErrWeakPassword is wrapped by the error for a password that is easy to guess.
var ErrWeakPassword = errors.New("the password is too weak")

// CheckPassword returns an error that says why a password is too weak for a user, or nil if it is
// good enough.
func CheckPassword(user, password string) error {
	if password == "" {
		return errors.New("the password is empty")
	}
	if i := strings.IndexFunc(password, unicode.IsControl); i >= 0 {
		return errors.New("the password has a control character or a line break in it: want one line of text")
	}
	different := map[rune]bool{}
	length := 0
	for _, r := range password {
		different[r] = true
		length++
	}
	lower := strings.ToLower(password)
	word := strings.TrimRight(lower, "0123456789!")
	why := ""
	switch {
	case length < minPasswordLength:
		why = fmt.Sprintf("it has %s, and is to have %d at least", plural.Count(length, "character"), minPasswordLength)
	case len(different) < minPasswordVariety:
		why = fmt.Sprintf("it has only %s", plural.Count(len(different), "different character"))
	case lower == strings.ToLower(user) || word == strings.ToLower(user):
		why = "it is the name of the user"
	case slices.Contains(commonPasswords, word) || strings.HasPrefix("12345678901234567890", lower):
		why = "it is among the first that are guessed"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", ErrWeakPassword, why)
}
