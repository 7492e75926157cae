package quota

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

// A limit is remembered, and a change of the metadata is seen at once. Two requests at the same
// time may have different images of the metadata. So the test also goes back to the image before
// the change.
func TestRememberedLimitsAreThoseOfTheMetadata(t *testing.T) {
	s := metadata.NewState()
	r := NewResolver(ProduceBytes)
	users := []string{"ann", "bob"}
	for i, change := range []*metadata.QuotaRecord{
		{Entity: metadata.QuotaEntity{User: part("ann")}, Key: ProduceBytes, Value: 1},
		{Entity: metadata.QuotaEntity{User: part("*")}, Key: ProduceBytes, Value: 2},
		{Entity: metadata.QuotaEntity{User: part("ann")}, Key: ProduceBytes, Value: 3},
		{Entity: metadata.QuotaEntity{User: part("ann")}, Key: ProduceBytes, Remove: true},
		{Entity: metadata.QuotaEntity{User: part("*")}, Key: ProduceBytes, Remove: true},
	} {
		records := []metadata.Record{change}
		if i == 0 {
			records = []metadata.Record{&metadata.Cluster{ID: "c"}, change}
		}
		before := s.Image()
		if _, err := s.Apply(before.Index()+1, 1, metadata.Command{Term: 1, Records: records}); err != nil {
			t.Fatal(err)
		}
		for _, image := range []*metadata.Image{s.Image(), before, s.Image(), s.Image()} {
			for _, user := range users {
				limit, ok := r.Resolve(image, user, "app")
				if want, wantOK := Resolve(image, ProduceBytes, user, "app"); limit != want || ok != wantOK {
					t.Errorf("after change %d, metadata %d: %s has %+v (%v), want %+v (%v)", i, image.Index(), user, limit, ok, want, wantOK)
				}
			}
		}
	}
}

func TestAResolverRemembersFewClients(t *testing.T) {
	image := imageOf(t, &metadata.QuotaRecord{Entity: metadata.QuotaEntity{User: part("*")}, Key: ProduceBytes, Value: 1})
	r := NewResolver(ProduceBytes)
	for i := range 3 * maxRemembered {
		r.Resolve(image, "ann", fmt.Sprint(i))
		r.Resolve(image, "ann", strings.Repeat("x", maxRememberedName)+fmt.Sprint(i))
	}
	if len(r.limits) > maxRemembered {
		t.Errorf("%d clients are remembered, want at most %d", len(r.limits), maxRemembered)
	}
	for c := range r.limits {
		if len(c.user)+len(c.id) > maxRememberedName {
			t.Fatalf("a name of %d bytes is remembered, want at most %d", len(c.user)+len(c.id), maxRememberedName)
		}
	}
}

// Every request with records needs the limit of its client. So the call that returns a remembered
// limit must not allocate memory.
func TestARememberedLimitCostsNoAllocation(t *testing.T) {
	image := imageOf(t, &metadata.QuotaRecord{Entity: metadata.QuotaEntity{ClientID: part("*")}, Key: ProduceBytes, Value: 1})
	r := NewResolver(ProduceBytes)
	if n := testing.AllocsPerRun(100, func() { r.Resolve(image, "ann", "app") }); n != 0 {
		t.Errorf("%v allocations, want none", n)
	}
}
