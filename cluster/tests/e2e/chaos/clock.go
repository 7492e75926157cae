package chaos

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"time"
)

// secondsFrom1885 is what time.Now adds to the kernel's clock, since a time.Time counts from that year.
const secondsFrom1885 = 2682288000

// SetClockSkew makes the wall clock of a Go process differ from the machine's. The caller suspends the
// process meanwhile, so that no thread sees half of the change.
//
// Linux has one wall clock for all processes, and no library can be preloaded into a static program.
// So SetClockSkew changes the constant in the process's code of time.Now, as a debugger would. The times
// of files stay right.
func SetClockSkew(pid int, skew time.Duration) error {
	address, err := findClockConstant(fmt.Sprintf("/proc/%d/exe", pid))
	if err != nil {
		return fmt.Errorf("a wrong clock needs a program for amd64 with its symbols: %w", err)
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer memory.Close()
	seconds := secondsFrom1885 + int64(skew.Seconds())
	_, err = memory.WriteAt(binary.LittleEndian.AppendUint32(nil, uint32(seconds)), address)
	return err
}

// findClockConstant returns the address of secondsFrom1885 in a process of the program.
func findClockConstant(program string) (int64, error) {
	file, err := elf.Open(program)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	symbols, err := file.Symbols()
	if err != nil {
		return 0, err
	}
	i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == "time.Now" })
	if i < 0 {
		return 0, fmt.Errorf("%s has no symbol time.Now", program)
	}
	now := symbols[i]
	section, code := file.Sections[now.Section], make([]byte, now.Size)
	if _, err := section.ReadAt(code, int64(now.Value-section.Addr)); err != nil {
		return 0, err
	}
	constant := binary.LittleEndian.AppendUint32(nil, secondsFrom1885)
	if n := bytes.Count(code, constant); n != 1 {
		return 0, fmt.Errorf("time.Now has the constant %d times, want once", n)
	}
	return int64(now.Value) + int64(bytes.Index(code, constant)), nil
}
