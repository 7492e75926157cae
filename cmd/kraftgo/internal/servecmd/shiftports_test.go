package servecmd

import "testing"

// shiftPorts adds a number to the port of each address in a list, except port 0.
func TestShiftPorts(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]string{
		"127.0.0.1:9092": "127.0.0.1:9112", "127.0.0.1:0": "127.0.0.1:0", "A://h:1,B://[::1]:2": "A://h:21,B://[::1]:22", "": "", "h": "h",
	} {
		if got := shiftPorts(given, 20); got != want {
			t.Errorf("%q with 20 added: got %q, want %q", given, got, want)
		}
	}
}
