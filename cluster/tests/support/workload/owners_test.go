package workload

import (
	"strings"
	"testing"
)

// In a history, "a?" is a request of member a, "a!" its response with the partition, and "a." a response
// without it.
func TestOnlyCertainOverlapsAreTwoOwners(t *testing.T) {
	for history, isWrong := range map[string]bool{
		"a? a! a? a. b? b! b? b!":       false,
		"a? a! a? b? b! a!":             false, // a's response was late
		"a? b? b! a!":                   false,
		"a? a! a? a. b? b! a? a!":       false, // b may have lost it meanwhile
		"a? a! b? b! a? a!":             true,
		"a? b? a! b! a? b? a! b!":       true,
		"a? a! a? a. b? b! a? a! b? b!": true,
	} {
		var l groupLedger
		sent, tenures, found := map[string]event{}, map[string]*tenure{}, false
		for step := range strings.FieldsSeq(history) {
			switch member := step[:1]; step[1] {
			case '?':
				sent[member] = l.now()
			case '.':
				delete(tenures, member)
			default:
				var wrong *violation
				tenures[member], wrong = l.confirmOwner(groupPartitionName{}, tenures[member], member, sent[member])
				found = found || wrong != nil
			}
		}
		if found != isWrong {
			t.Errorf("%s: two owners are found: %t, want %t", history, found, isWrong)
		}
	}
}

// In a history, "0?" sends commit 0, "0!" acknowledges it, and "0." refuses it. "f?" begins a fetch, which
// gets commit 0 with "f0", and no offset with "f-".
func TestOnlyOffsetsThatWereReplacedAreOld(t *testing.T) {
	for history, isWrong := range map[string]bool{
		"f? 0? 0! f-":          false,
		"0? 0! 1? f? 1! f0":    false,
		"0? 1? 1! f? f0":       false, // the first commit was late
		"0? 1? 1! 0! f? f1":    false,
		"0? 0! f? f-":          true,
		"0? 0! 1? 1! f? f0":    true,
		"0? 0! 1? f? f1 f? f0": true,
		"0? 0. f? f0":          true,
		"0? f? f0 0.":          true,
		"0? 0! f? f1":          true,
	} {
		var l groupLedger
		var commits []*commit
		var check func(int64, string) *violation
		name, found := groupPartitionName{}, false
		for step := range strings.FieldsSeq(history) {
			var wrong *violation
			switch {
			case step == "f?":
				check = l.beginFetch(name)
			case step == "f-":
				wrong = check(noOffset, "")
			case step[0] == 'f':
				wrong = check(7, step[1:])
			case step[1] == '?':
				c, _ := l.beginCommit(name, 7)
				commits = append(commits, c)
			default:
				wrong = l.endCommit(name, commits[step[0]-'0'], step[1] == '!')
			}
			found = found || wrong != nil
		}
		if found != isWrong {
			t.Errorf("%s: a wrong offset is found: %t, want %t", history, found, isWrong)
		}
	}
}
