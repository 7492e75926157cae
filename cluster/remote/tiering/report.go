package tiering

import (
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
)

// Stats returns the state of the tiers of this broker.
func (s *Service) Stats() backupstatus.Tiers {
	reader := s.opts.Reader.Stats()
	out := backupstatus.Tiers{RemoteBytes: map[string]int64{}, CachedBytes: reader.CachedBytes, DownloadedBytes: reader.DownloadedBytes, ReadFailures: reader.Failures}
	for _, t := range *s.replicas.Load() {
		if t.leads() {
			out.RemoteBytes[t.Name.Topic] += t.remoteBytes.Load()
		}
		out.LateBytes += t.lateBytes.Load()
		out.Lateness = max(out.Lateness, t.lateness())
		if t.Tiering().IsShortOfRoom.Load() {
			out.RefusingPartitions++
		}
	}
	return out
}

// lateness returns for how long files have been due without one going.
func (t *tiered) lateness() time.Duration {
	if since := t.lateSince.Load(); since != 0 {
		return time.Since(time.UnixMilli(since))
	}
	return 0
}

// reportReads puts reads that keep failing on the board of duties. Only brokers that lead a
// partition are asked for their Problem, and only while points are taken.
func (s *Service) reportReads() {
	const part = "the reading of tiered records"
	if err := s.opts.Reader.LastingFailure(); err != nil {
		s.worker.Report(part, err)
	} else {
		s.worker.Forget(part)
	}
}

// Problem returns why the tiering on this broker needs an operator, or "". Files may be due for a time.
func (s *Service) Problem(patience time.Duration) string {
	for _, t := range *s.replicas.Load() {
		why := ""
		if err := t.failure.Load(); err != nil {
			why = fmt.Sprintf(" (%v)", *err)
		}
		switch {
		case t.Tiering().IsShortOfRoom.Load():
			return fmt.Sprintf("the disk of %s is nearly full, so it takes no records%s", t.Name, why)
		case t.lateness() > patience:
			return fmt.Sprintf("%s keeps files past their local retention, since the bucket does not have them yet%s", t.Name, why)
		}
	}
	if err := s.opts.Reader.LastingFailure(); err != nil {
		return fmt.Sprintf("tiered records cannot be read, so their consumers wait (%v)", err)
	}
	return ""
}
