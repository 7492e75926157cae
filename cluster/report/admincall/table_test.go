package admincall

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tableRows returns "STRUCT TAG NAME" for each place of each field, sorted.
func tableRows() (rows []string) {
	for _, f := range fields {
		for _, in := range f.In {
			rows = append(rows, fmt.Sprint(in, " ", f.Tag, " ", f.Name))
		}
	}
	slices.Sort(rows)
	return rows
}

func TestTagsDoNotCollide(t *testing.T) {
	names := map[string]string{}
	for _, f := range fields {
		for _, in := range f.In {
			place := fmt.Sprint(in, " ", f.Tag)
			if other, ok := names[place]; ok {
				t.Errorf("%s is both %s and %s; want a tag for each", place, other, f.Name)
			}
			names[place] = f.Name
		}
	}
}

// Released programs use these numbers. A line may be added, and none may change.
func TestTagsKeepTheirNumbers(t *testing.T) {
	const want = `AlterPartitionReassignmentsRequest 10000 IsPlanned
AlterPartitionReassignmentsRequest 10001 Mirror
AlterPartitionReassignmentsRequest 10002 Backup
AlterPartitionReassignmentsRequest 10003 IsRepair
AlterPartitionReassignmentsResponse 10001 Mirror
AlterPartitionReassignmentsResponse 10002 Backup
AlterShareGroupOffsetsRequest 10000 Record
AlterShareGroupOffsetsResponse 10000 Record
DescribeClusterRequest 10000 WithHistory
DescribeClusterRequest 10001 WithNotes
DescribeClusterRequest 10002 Registry
DescribeClusterRequest 10003 Clients
DescribeClusterRequest 10005 CheckRecord
DescribeClusterRequest 10006 Schedules
DescribeClusterRequest 10007 Timers
DescribeClusterResponse 10000 History
DescribeClusterResponse 10001 Notes
DescribeClusterResponse 10002 Registry
DescribeClusterResponse 10003 Clients
DescribeClusterResponse 10004 LargestLag
DescribeClusterResponse 10005 CheckRecord
DescribeClusterResponse 10006 Schedules
DescribeClusterResponse 10007 Timers
DescribeLogDirsRequest 10000 WithDisks
DescribeLogDirsResponsePartition 10000 Fault
DescribeLogDirsResponsePartition 10001 CompactionFault
DescribeLogDirsResponsePartition 10002 RemovalDelay
DescribeLogDirsResponseResult 10000 FileSystem
DescribeLogDirsResponseResult 10001 Capacity
DescribeLogDirsResponseResult 10002 FreeingBytes
DescribeShareGroupOffsetsRequest 10000 WithDetails
DescribeShareGroupOffsetsResponsePartition 10000 Details
ListGroupsRequest 10001 WithOffsetsIn
ListOffsetsRequestPartition 10001 Unread
ListOffsetsResponsePartition 10001 Unread
ListPartitionReassignmentsRequest 10000 WithBalancer
ListPartitionReassignmentsRequest 10001 Mirror
ListPartitionReassignmentsRequest 10002 Backup
ListPartitionReassignmentsResponse 10000 Balancer
ListPartitionReassignmentsResponse 10001 Mirror
ListPartitionReassignmentsResponse 10002 Backup`
	if got := strings.Join(tableRows(), "\n"); got != want {
		t.Errorf("the table has\n%s\nwant\n%s", got, want)
	}
}

// Brokers get their tags from the generated messages, and clients from the table.
func TestTableHasTheOwnFieldsOfAllMessages(t *testing.T) {
	files, _ := filepath.Glob("../../../wire/message/zz_*.go") // the pattern is valid
	structOrField := regexp.MustCompile(`(?m)^type (\w+) struct|^\t(\w+) .*//.*tag (\d{5})`)
	var want []string
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		var in string
		for _, match := range structOrField.FindAllStringSubmatch(string(text), -1) {
			if match[1] != "" {
				in = match[1]
			} else if !strings.HasPrefix(in, "Fetch") { // its fields are for replication
				want = append(want, in+" "+match[3]+" "+match[2])
			}
		}
	}
	slices.Sort(want)
	if got := tableRows(); !slices.Equal(got, want) {
		t.Errorf("the table has\n%q\nwant those of wire/message:\n%q", got, want)
	}
}

func TestValuesKeepTheirBytes(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{LargestLag.Encode(GroupLag{"g", 7}), `{"group":"g","records":7}`},
		{BrokerNotes.Response.Encode([]BrokerNote{{Broker: 1, Successor: new(int32(2))}}), `[{"broker":1,"internal":"","callers":null,"reason":"","successor":2}]`},
		{ShareDetails.Response.Encode(SharePartition{WithheldBy: "u"}), `{"waiting":0,"in_flight":0,"delayed":0,"dead":0,"dead_pending":0,"lost":0,"oldest":0,"problem":"","withheld_by":"u"}`},
		{Registry.Request.Encode(RegistryRequest{"PUT", "/config", "{}"}), "PUT /config\n{}"},
		{Registry.Response.Encode(RegistryResponse{200, []byte("[]")}), "200 []"},
	} {
		if c.got != c.want {
			t.Errorf("got %s, want %s", c.got, c.want)
		}
	}
}
