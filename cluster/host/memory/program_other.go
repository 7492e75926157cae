//go:build !linux

package memory

// UnmapProgram does nothing on this system.
func UnmapProgram() {}
