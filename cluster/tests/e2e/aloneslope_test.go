package e2e

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// maxSlopes has the steady growth that a figure of usage may have, in percent per hour.
//
// "disk MB" is missing, because it does not level off in 90 minutes. The write-ahead log, the Raft
// log, the coordinators' store and the metadata feed are still growing towards their limits, by
// about 1 MB per minute together. Only allowedGrowth applies to them.
var maxSlopes = map[string]float64{
	"goroutines": 5, "descriptors": 5, "files": 5, "partitions MB": 5, "objects": 5, "bucket MB": 5,
	"memory MB": 10, // the metadata feed also keeps up to 32 MiB of commands in each node's memory
}

type usageSample struct {
	at    time.Duration // since the start of the cluster
	usage usage
}

// steadySlope returns the growth of a figure that no single step explains, in percent of its mean
// per hour. A step is no leak: a fault such as the flood may be the first to use something.
//
// For each place of the step, it fits two parallel lines by least squares. A leak has its slope in
// all these fits, so the lowest counts.
func steadySlope(samples []usageSample, name string) float64 {
	lowest := math.Inf(1)
	for step := range samples {
		var covariance, variance float64
		for _, part := range [][]usageSample{samples[:step], samples[step:]} {
			meanHours, mean := centroid(part, name)
			for _, s := range part {
				hours := s.at.Hours() - meanHours
				covariance += hours * (s.usage[name] - mean)
				variance += hours * hours
			}
		}
		lowest = min(lowest, covariance/variance)
	}
	_, mean := centroid(samples, name)
	return 100 * lowest / mean
}

func centroid(samples []usageSample, name string) (hours, value float64) {
	for _, s := range samples {
		hours += s.at.Hours() / float64(len(samples))
		value += s.usage[name] / float64(len(samples))
	}
	return hours, value
}

func TestOnlyALeakHasASteadySlope(t *testing.T) {
	// All are in percent, the leak per hour. The sawtooth has the period of the retention.
	for _, c := range []struct{ leak, step, noise, sawtooth float64 }{
		{}, {step: 20}, {step: -20}, {noise: 5}, {sawtooth: 20}, {step: 20, noise: 2, sawtooth: 5},
		{leak: 7}, {leak: 8, step: 20}, {leak: 15, step: 10, noise: 2, sawtooth: 5},
	} {
		random := rand.New(rand.NewPCG(1, 1))
		var samples []usageSample
		for at := 22 * time.Minute; at < 90*time.Minute; at += 10 * time.Second {
			if at > 33*time.Minute && at < 70*time.Minute && at%(270*time.Second) < 160*time.Second {
				continue // nothing is measured during a fault
			}
			value := 100 + c.leak*at.Hours() + c.noise*random.NormFloat64()
			value += c.sawtooth * float64(at%aloneRetention) / float64(aloneRetention)
			if at > 50*time.Minute {
				value += c.step
			}
			samples = append(samples, usageSample{at, usage{"files": value}})
		}
		if got, limit := steadySlope(samples, "files"), maxSlopes["files"]; (got > limit) != (c.leak > 0) {
			t.Errorf("%+v: the slope is %.1f, want over %.0f exactly if there is a leak", c, got, limit)
		}
	}
}
