package exit

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// Code returns the exit code of a command that has failed with err.
func Code(err error) int {
	var signal interruption
	if errors.As(err, &signal) {
		return CodeInterrupted
	}
	if errors.Is(err, ErrDiffers) {
		return codeDiffers
	}
	var broker BrokerError
	var cluster *operate.Error
	if errors.As(err, &broker) || errors.As(err, &cluster) {
		return 2
	}
	return 1
}

// BrokerError marks an error whose reason lies in the cluster, as [operate.Error] does. The exit
// code is then 2.
type BrokerError struct{ error }

// Unwrap returns the marked error.
func (e BrokerError) Unwrap() error { return e.error }

// loggedError marks an error that was reported already, in the log of a node or in the output of a
// command. The program does not print it again, and only ends with the exit code for it.
type loggedError struct{ error }

func (e loggedError) Unwrap() error { return e.error }

// Logged marks an error as reported already.
func Logged(err error) error { return loggedError{err} }

// IsLogged reports whether [Logged] has marked an error.
func IsLogged(err error) bool {
	var logged loggedError
	return errors.As(err, &logged)
}

// Refuse makes an error, and does nothing else. It is for errors whose reason lies in the cluster,
// or in the connection to the cluster. If a command returns such an error, the program ends with
// exit code 2. The parameters are those of fmt.Errorf.
func Refuse(format string, args ...any) error { return BrokerError{fmt.Errorf(format, args...)} }

// ErrDiffers ends 'kraftgo apply --dry-run' with codeDiffers.
var ErrDiffers = errors.New("the cluster differs from the files")

const codeDiffers = 3

type rewordedError struct {
	error
	text string
}

func (e rewordedError) Error() string { return e.text }

func (e rewordedError) Unwrap() error { return e.error }

// Reworded returns an error that wraps err, and so has its exit code, but has another text.
func Reworded(err error, text string) error { return rewordedError{err, text} }
