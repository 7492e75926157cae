package failures

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

const cannotBeRead = "cannot be read"

var someID = wire.TopicID{1}.String()

func TestEachUnreadableNoteIsReportedAndCanBeRepaired(t *testing.T) {
	t.Parallel()
	s := newNoteSite(t, nil)
	for _, c := range []struct {
		of                    metadata.ResourceType
		resource, keys, value string
	}{
		{metadata.ResourceBrokerNotes, "1", "unreached successor spared settings aside.slow slow.probation", ""},
		{metadata.ResourceGroupNotes, "g", "letters.groups", "[]"},
		{metadata.ResourceRegistry, "", "reserved skipped", "7"},
		{metadata.ResourceRegistry, "", "listen", "true"},
		{metadata.ResourceBackup, "", "point written problem damage restore restored take-over tiering", ""},
		{metadata.ResourceBackup, "saving/x", "note", ""},
		{metadata.ResourceBackup, "deleted/x", "note", ""},
		{metadata.ResourceMirror, "m", "unawaited", ""},
		{metadata.ResourceMirroredTopic, "t", "source.id", someID},
		{metadata.ResourceMirroredTopic, "t", "source.defaults", ""},
		{metadata.ResourceMirroredTopic, "t", "switch", "frozen"},
		{metadata.ResourceMirroredTopic, "t", "ends ends.1 audit aborted source.epochs unawaited", "[0]"},
		{metadata.ResourceMirroredAccess, "m/acl/{", "copied", ""},
		{metadata.ResourceMirroredAccess, "m/acl/{}", "removed", ""},
	} {
		for key := range strings.FieldsSeq(c.keys) {
			n := note{c.of, c.resource, key}
			s.write(n, garbage)
			s.repair(n, c.value)
		}
	}
}

// newSiteWithBackup returns a site whose backup has the topic t.
func newSiteWithBackup(t *testing.T) *noteSite {
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte("a key of thirty-two characters ..\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := newNoteSite(t, map[string]string{config.BucketURL: t.TempDir(), config.BucketKeyFile: key, config.BucketInterval: "500"})
	s.fill("t")
	s.awaitMark("first")
	return s
}

func (s *noteSite) awaitMark(name string) {
	s.Helper()
	s.awaitText("> <nil>", func() (any, error) { return backups.MarkPoint(s.ctx, s.Client, name) })
}

func TestBackupPausesWithoutItsPointAndStillNotesDeletedTopics(t *testing.T) {
	t.Parallel()
	s := newSiteWithBackup(t)
	point := note{metadata.ResourceBackup, "", "point"}
	s.write(point, garbage)
	s.restart()
	s.fill("served")
	_, err := backups.MarkPoint(s.ctx, s.Client, "second")
	nodetest.WantError(t, err, cannotBeRead)
	nodetest.WantError(t, backups.AdoptBucket(s.ctx, s.Client), cannotBeRead)
	_, err = s.admin.DeleteTopic(s.ctx, "t")
	s.check(err)

	s.repair(point, "")
	s.check(backups.AdoptBucket(s.ctx, s.Client))
	s.awaitMark("second")
	_, err = backups.UndeleteTopic(s.ctx, s.Client, "t", backupstatus.TopicOptions{})
	s.check(err)
	s.awaitEnd("t", 3)
}

// A restore may need any old point, so none may be given up.
func TestUnreadableRestoreOfATopicKeepsItsNameAndThePoints(t *testing.T) {
	t.Parallel()
	s := newSiteWithBackup(t)
	restore := note{metadata.ResourceBackup, "topic/" + someID, "note"}
	reserved := note{metadata.ResourceBackup, "reserved", "back"}
	s.write(reserved, garbage)
	if _, err := s.admin.CreateTopic(s.ctx, 1, 1, nil, "back"); err == nil {
		t.Fatal("the topic was created; want that its name stays reserved")
	}
	s.repair(reserved, someID)
	s.write(restore, garbage)
	s.restart()
	_, err := backups.MarkPoint(s.ctx, s.Client, "second")
	nodetest.WantError(t, err, cannotBeRead)

	s.repair(restore, "")
	s.check(backups.CancelTopicRestore(s.ctx, s.Client, "back"))
	s.fill("back")
	s.awaitMark("second")
}

func TestMirrorPausesAndItsTopicStaysReadOnly(t *testing.T) {
	t.Parallel()
	for _, n := range []note{{metadata.ResourceMirror, "m", "definition"}, {metadata.ResourceMirroredTopic, "t", "id"}} {
		t.Run(n.key, func(t *testing.T) {
			t.Parallel()
			source, s := newNoteSite(t, nil), newNoteSite(t, nil)
			source.fill("t")
			create := func() error {
				_, err := mirrors.Create(s.ctx, s.Client, "m", mirrors.Options{Servers: []string{source.node.Client()}}, nil, false)
				return err
			}
			s.check(create())
			s.awaitEnd("t", 3)
			former := s.write(n, garbage)
			s.restart()
			nodetest.ProduceNumbered(t, source.kafka, "t", 3, 2)
			if s.kafka.ProduceSync(s.ctx, &kgo.Record{Topic: "t"}).FirstErr() == nil {
				t.Fatal("a client has written to the topic; want it read-only")
			}
			for _, err := range []error{create(), mirrors.Resume(s.ctx, s.Client, "m"), mirrors.Delete(s.ctx, s.Client, "m")} {
				nodetest.WantError(t, err, cannotBeRead)
			}
			s.awaitText("State:paused", func() (any, error) { return mirrors.Get(s.ctx, s.Client, "m") })
			s.awaitEnd("t", 3)

			s.repair(n, former)
			if n.key == "definition" {
				s.parts().Duties().SetLimits(background.Limits{Overdue: time.Hour})
				health := func() (any, error) { return health.Get(s.ctx, s.Client) }
				s.awaitText("mirror m: its definition was removed", health)
				s.check(create())
				s.awaitText("{Problems:[] Notes:[{", health)
			}
			s.awaitEnd("t", 5)
		})
	}
}

func TestRegistryGivesNoIDWithoutItsReservations(t *testing.T) {
	t.Parallel()
	s := newNoteSite(t, nil)
	register := func(name string) (subjects.Version, error) {
		return subjects.Through(s.kafka).Client().Register(s.ctx, name, subjects.Schema{Text: strconv.Quote(name)}, false)
	}
	first, err := register("int")
	s.check(err)
	reserved := note{metadata.ResourceRegistry, "", "reserved"}
	s.write(reserved, garbage)
	s.restart()
	_, err = register("long")
	nodetest.WantError(t, err, cannotBeRead)
	_, err = subjects.Through(s.kafka).Client().Schema(s.ctx, first.ID)
	s.check(err)

	s.repair(reserved, "500")
	if v, err := register("long"); err != nil || v.ID <= 500 {
		t.Errorf("got the id %d and %v, want one above 500", v.ID, err)
	}
}

func TestBalancerWaitsForAnUnreadableMoveButNotForANewField(t *testing.T) {
	t.Parallel()
	s := newNoteSite(t, map[string]string{"cluster.balance.enable": "true"})
	s.fill("t")
	status := func() (any, error) { return s.Balancer(s.ctx) }
	move := note{metadata.ResourceBalance, s.image().Topic("t").ID.String() + ":0", "move"}
	s.write(move, fmt.Sprintf(`{"at":%d,"ofALaterRelease":[{}]}`, time.Now().Unix()))
	s.awaitText("<[]> <nil>", func() (any, error) { return s.reported() })
	s.write(move, garbage)
	if records := control.ForgetBalanceNotes(s.image(), time.Now()); records != nil {
		t.Fatalf("the balancer plans %v, want that it keeps the note", records)
	}
	s.restart()
	s.awaitText(cannotBeRead, status)
	s.repair(move, "")
	s.awaitText("nothing to do", status)
}

func TestUnreadableKeptSettingsDeleteNothing(t *testing.T) {
	t.Parallel()
	s := newNoteSite(t, nil)
	for name := range config.KeptByCluster {
		s.write(note{metadata.ResourceCluster, "", "kept." + name}, garbage)
	}
	s.restart()
	s.fill("t")
	for name, p := range config.KeptByCluster {
		s.want(note{metadata.ResourceCluster, "", "kept." + name}, garbage)
		key := config.Lookup(config.Broker, name)
		value := s.parts().Settings().BrokerValues(s.image(), key)[0].Value
		if key.Check(value) != nil || p.CompareSafety(value, p.Value(nil)) <= 0 {
			t.Errorf("%s is %q, want a valid value that is safer than the default", name, value)
		}
		if name != "log.retention.ms" {
			s.write(note{metadata.ResourceCluster, "", "kept." + name}, p.Value(nil))
		}
	}
	s.repair(note{metadata.ResourceCluster, "", "kept.log.retention.ms"}, "9000000000")
	if got := s.parts().Settings().TopicText(s.image(), "t", "retention.ms"); got != "9000000000" {
		t.Errorf("the retention is %s, want the repaired one", got)
	}
}

func TestBrokerStartsAndLeadsWithUnreadableNotesAboutIt(t *testing.T) {
	t.Parallel()
	s := newNoteSite(t, nil)
	s.fill("t")
	keys := []string{"unreached", "successor", "spared", "settings"}
	for _, key := range keys {
		s.write(note{metadata.ResourceBrokerNotes, "1", key}, garbage)
	}
	s.restart()
	nodetest.ProduceNumbered(t, s.kafka, "t", 3, 1)
	s.fill("new")
	for _, key := range keys {
		s.want(note{metadata.ResourceBrokerNotes, "1", key}, garbage)
	}
}

// A start accepts more forms of a value than a client's change does, and the cluster keeps them.
func TestKeptSettingIsReadableInEachFormThatAStartAccepts(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"compact,", "compact,compact"} {
		s := newNoteSite(t, map[string]string{"log.cleanup.policy": policy, "log.retention.hours": "-1"})
		kept := note{metadata.ResourceCluster, "", "kept.log.cleanup.policy"}
		s.awaitText(policy, func() (any, error) { return s.read(kept), nil })
		if problems, err := s.reported(); len(problems) > 0 || err != nil {
			t.Errorf("with %q the health has %+v and %v, want no problem", policy, problems, err)
		}
	}
}
