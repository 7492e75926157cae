//go:build !race

package schematest

const raceDetector = false
