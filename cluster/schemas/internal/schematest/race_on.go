//go:build race

package schematest

const raceDetector = true
