// Package backupstatus has the state of a cluster's backup, as brokers report it and commands show it.
package backupstatus

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Point is a point of the backup.
type Point struct {
	Number  int64     `json:"number"`
	Time    time.Time `json:"time"`
	IsExact bool      `json:"exact"`
}

// Status is the state of the backup.
type Status struct {
	IsOn       bool      `json:"on"`
	Now        time.Time `json:"now"` // by the broker's clock
	Address    string    `json:"address,omitempty"`
	IntervalMs int64     `json:"intervalMs,omitempty"`
	WindowMs   int64     `json:"windowMs,omitempty"`

	Newest      *Point   `json:"newest,omitempty"`
	NewestExact *Point   `json:"newestExact,omitempty"`
	Oldest      *Point   `json:"oldest,omitempty"`
	WhyLoose    []string `json:"whyLoose,omitempty"` // of the newest point
	Problem     string   `json:"problem,omitempty"`  // why the last try took no point
	Marks       []Mark   `json:"marks,omitempty"`    // the oldest first
	Damage      *Damage  `json:"damage,omitempty"`   // while a point that it may affect is kept
	// Lacking has the brokers that cannot use the bucket. Each broker reports only itself.
	Lacking []Lack `json:"lacking,omitempty"`

	Maintenance

	// TieredPartitions is how many partitions may have records only in the bucket.
	TieredPartitions int    `json:"tieredPartitions,omitempty"`
	TieringProblem   string `json:"tieringProblem,omitempty"` // at the newest point

	// IsPaused says that retention, the expiry of offsets and scheduled delivery are paused since a restore.
	IsPaused bool `json:"pausedByRestore,omitempty"`
	// IsOffSinceRestore says that the cluster was restored, and that the broker was given no bucket since.
	IsOffSinceRestore bool `json:"offSinceRestore,omitempty"`
	// GivenUp has at most 100 partitions.
	GivenUp []GivenUp `json:"givenUp,omitempty"`
}

// Lack says why a broker cannot use the bucket.
type Lack struct {
	Broker int32  `json:"broker"`
	Why    string `json:"why"`
}

// Merge returns the state of the cluster from the reports of its brokers, of which there is at least one.
func Merge(byBroker map[int32]Status) Status {
	ids := slices.Sorted(maps.Keys(byBroker))
	// Before the first point, only the brokers that have a bucket know of the backup.
	first := slices.IndexFunc(ids, func(id int32) bool { return byBroker[id].IsOn })
	merged := byBroker[ids[max(first, 0)]]
	merged.Lacking = nil
	for _, id := range ids {
		merged.Lacking = append(merged.Lacking, byBroker[id].Lacking...)
	}
	return merged
}

// KeepsOldPoints reports whether the points reach back more than two windows. Less than that
// is usual after a pause between points.
func (s *Status) KeepsOldPoints() bool {
	if s.Oldest == nil || s.Newest == nil {
		return false
	}
	return s.Newest.Time.Sub(s.Oldest.Time).Milliseconds() > 2*(s.WindowMs+s.IntervalMs)
}

// Maintenance has the results of the controller's checks and sweeps.
type Maintenance struct {
	// Checked is the last point after which a check could read all that it tried; number 0: there is none.
	Checked      Point  `json:"checked,omitzero"`
	CheckProblem string `json:"checkProblem,omitempty"` // why the checks keep failing
	SweepProblem string `json:"sweepProblem,omitempty"` // why the deletion of old objects keeps failing
	SweepHeld    string `json:"sweepHeld,omitempty"`    // which old objects stay for a lost one
}

// LastCheck says when a check has last succeeded.
func (u *Maintenance) LastCheck() string {
	if u.Checked.Number == 0 {
		return "no check has succeeded yet"
	}
	return fmt.Sprintf("the last successful check was that of point %d, of %s", u.Checked.Number, u.Checked.Time.Format(time.RFC3339))
}

// Damage is the last loss of objects that the cluster has found in its bucket. Later points do without them.
type Damage struct {
	Text    string    `json:"text"` // about the first object
	FoundAt time.Time `json:"foundAt"`
	UpTo    int64     `json:"upTo"` // the number of the last point that may need them
}

// String says what is lost, and what that means.
func (d *Damage) String() string {
	return fmt.Sprintf("the bucket has lost objects, so the points up to %d may not be restorable (%s)", d.UpTo, d.Text)
}

// damageAlarm is how long a loss counts as a failure of the backup, also if new points are sound.
const damageAlarm = time.Hour

// MaxAge returns the age of the newest exact point from which the backup counts as failing. An election or a
// restart makes a few points loose.
func (s *Status) MaxAge() time.Duration {
	return max(5*time.Minute, 5*time.Duration(s.IntervalMs)*time.Millisecond)
}

// Trouble returns why the backup does not protect the cluster as it should, or "".
func (s *Status) Trouble() string {
	why := s.Problem
	if why == "" {
		why = strings.Join(s.WhyLoose, "; ")
	}
	switch {
	case !s.IsOn:
		return ""
	case s.CheckProblem != "" && s.Problem == "":
		return fmt.Sprintf("the backup cannot be read back, so a restore may fail (%s): %s", s.LastCheck(), s.CheckProblem)
	case s.Damage != nil && s.Problem == "" && s.Now.Sub(s.Damage.FoundAt) < damageAlarm:
		return s.Damage.String()
	case s.NewestExact == nil && why != "":
		return "the backup has no consistent point yet: " + why
	case s.NewestExact != nil && (s.Problem != "" || s.Now.Sub(s.NewestExact.Time) > s.MaxAge()):
		return strings.TrimSuffix(fmt.Sprintf("the newest consistent point of the backup is %s old: %s", s.Now.Sub(s.NewestExact.Time).Round(time.Second), why), ": ")
	case len(s.Lacking) > 0:
		return s.describeLacking()
	}
	return ""
}

func (s *Status) describeLacking() string {
	first := s.Lacking[0]
	text := fmt.Sprintf("broker %d cannot use the bucket, so the backup lacks any partition that it leads: %s", first.Broker, first.Why)
	if len(s.Lacking) == 1 {
		return text
	}
	var others []string
	for _, lack := range s.Lacking[1:] {
		others = append(others, fmt.Sprint(lack.Broker))
	}
	return text + ". These brokers cannot use it either: " + strings.Join(others, ",")
}

// UndeleteRisk returns why a topic that is deleted now may not come back whole, or "". Unlike
// [Status.Trouble], it does not wait for minutes until loose points count.
func (s *Status) UndeleteRisk() string {
	switch trouble := s.Trouble(); {
	case trouble != "":
		return trouble
	case s.NewestExact == nil:
		return "the backup has no consistent point yet"
	case s.Newest != nil && s.Newest.Number > s.NewestExact.Number+1: // one election makes one point loose
		return "the last points of the backup are inconsistent: " + strings.Join(s.WhyLoose, "; ")
	}
	return ""
}
