package memory

import (
	"fmt"
	"os"
	"slices"
	"testing"
)

func TestOnlyUnchangedPartsOfTheProgramAreUnmapped(t *testing.T) {
	mapping := func(start int, rights, file string, anonymous, swap int) string {
		return fmt.Sprintf("%x-%x %s 00000000 fe:00 12    %s\nSize: 4 kB\nAnonymous: %d kB\nSwap: %d kB\nVmFlags: rd\n", start, start+0x1000, rights, file, anonymous, swap)
	}
	const program = "/opt/my bin/kraftgo"
	mappings := mapping(0x1000, "r-xp", program, 0, 0) + mapping(0x2000, "r--p", program, 0, 0) + mapping(0x3000, "rw-p", program, 0, 0) +
		mapping(0x4000, "r--p", program, 4, 0) + mapping(0x5000, "r--p", program, 0, 4) + mapping(0x6000, "r--p", "", 0, 0) + mapping(0x7000, "r--s", "/data/index", 0, 0)
	if got, want := unchangedRanges(mappings, program), []addressRange{{0x1000, 0x2000}, {0x2000, 0x3000}}; !slices.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}

func TestTheProgramRunsOnAfterItIsUnmapped(t *testing.T) {
	UnmapProgram()
	program, _ := os.Executable()
	mappings, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Skip(err)
	}
	if len(unchangedRanges(string(mappings), program)) == 0 {
		t.Errorf("found no code of %s in\n%s", program, mappings)
	}
}
