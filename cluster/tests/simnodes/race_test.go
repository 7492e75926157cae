//go:build race

package simnodes

// raceDetector is true if the tests run with the race detector.
const raceDetector = true
