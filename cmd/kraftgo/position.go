package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

// noteLocalTime prints the exact time that the value of a flag stands for, if it is a time without
// a time zone.
func noteLocalTime(c *cli.Context, flag, text string) {
	if t, ok := syntax.ParseLocalTime(text, time.Local); ok {
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: --%s %s is taken for %s\n", flag, text, t.Format(time.RFC3339))
	}
}

// clientOffset returns a position in the form of the client library.
func clientOffset(p operate.Position) kgo.Offset {
	switch p.Kind {
	case operate.AtStart:
		return kgo.NewOffset().AtStart()
	case operate.AtEnd:
		return kgo.NewOffset().AtEnd()
	case operate.AtOffset:
		return kgo.NewOffset().At(p.Value)
	}
	return kgo.NewOffset().AfterMilli(p.Value)
}
