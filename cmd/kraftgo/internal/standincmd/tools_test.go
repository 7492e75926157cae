package standincmd

import (
	"strings"
	"testing"
)

func FuzzArguments(f *testing.F) {
	f.Add("format -t=a -g -S SCRAM-SHA-256=[name=a,password=\"b\"] --conf x")
	f.Fuzz(func(t *testing.T, line string) {
		a, err := parseArguments(storageFlags, strings.Split(line, " "))
		if err != nil {
			return
		}
		if format, err := readFormat(a); err == nil && len(format.Users) != len(a.flags["add-scram"]) {
			t.Errorf("%q gives the users %v, want one for each --add-scram", line, format.Users)
		}
	})
}
