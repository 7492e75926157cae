package cmdline

import (
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"
)

// OptionalTime is the value of a flag that may stand alone, or have a time: --wait, --wait=5m. In
// --wait 5m, the library treats 5m as an argument, which [OptionalTime.ReadArgument] reads.
type OptionalTime struct {
	IsSet bool
	Limit time.Duration // 0: the flag has no time
}

// Set implements cli.Generic. The library calls it with "true" if the flag stands alone.
func (o *OptionalTime) Set(text string) error {
	if text == "true" {
		o.IsSet = true
		return nil
	}
	limit, err := time.ParseDuration(text)
	if err != nil || limit <= 0 {
		return errors.New("parse error") // usageError replaces this text by a better one
	}
	o.IsSet, o.Limit = true, limit
	return nil
}

// String implements cli.Generic.
func (o *OptionalTime) String() string { return "" }

// IsBoolFlag lets the flag stand alone: package flag calls it.
func (o *OptionalTime) IsBoolFlag() bool { return true }

// HasOptionalValue reports whether a flag may stand alone.
func HasOptionalValue(f cli.Flag) bool {
	generic, ok := f.(*cli.GenericFlag)
	if !ok {
		return false
	}
	_, ok = generic.Value.(*OptionalTime)
	return ok
}

// ReadArgument takes the only argument of a command as the time of the flag. It returns an error if
// there are more arguments, or if the flag is not set or has its time already.
func (o *OptionalTime) ReadArgument(c *cli.Context) error {
	if c.NArg() == 0 {
		return nil
	}
	if !o.IsSet || o.Limit > 0 || c.NArg() > 1 {
		return fmt.Errorf("%q is left over. Usage: %s", c.Args().Get(c.NArg()-1), c.Command.UsageText)
	}
	if o.Set(c.Args().First()) != nil {
		return fmt.Errorf("%s: want a time with its unit, as in 30s", c.Args().First())
	}
	return nil
}
