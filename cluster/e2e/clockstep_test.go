package e2e

import (
	"bytes"
	"debug/elf"
	encoding "encoding/binary"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"
)

// secondsFrom1885 is what time.Now adds to the kernel's clock, since a time.Time counts from that year.
const secondsFrom1885 = 2682288000

// stepClock makes the wall clock of a running node wrong, until undo is called or the process ends.
//
// Linux has one wall clock for all processes, and no library can be preloaded into a static program.
// So stepClock changes the constant in the process's code of time.Now, as a debugger would. The times
// of files stay right.
func (p *process) stepClock(by time.Duration) (undo func()) {
	p.t.Helper()
	address, err := findClockConstant(p.program)
	if err != nil {
		p.t.Fatalf("a wrong clock needs a program for amd64 with its symbols: %v", err)
	}
	write := func(seconds int64) {
		memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", p.cmd.Process.Pid), os.O_WRONLY, 0)
		if err != nil {
			p.t.Fatal(err)
		}
		defer memory.Close()
		p.suspend() // no thread may see half of the change
		defer p.cmd.Process.Signal(syscall.SIGCONT)
		if _, err := memory.WriteAt(encoding.LittleEndian.AppendUint32(nil, uint32(seconds)), address); err != nil {
			p.t.Fatal(err)
		}
	}
	write(secondsFrom1885 + int64(by.Seconds()))
	return func() { write(secondsFrom1885) }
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
	constant := encoding.LittleEndian.AppendUint32(nil, secondsFrom1885)
	if n := bytes.Count(code, constant); n != 1 {
		return 0, fmt.Errorf("time.Now has the constant %d times, want once", n)
	}
	return int64(now.Value) + int64(bytes.Index(code, constant)), nil
}
