package control

import "testing"

// A refused decommission or scale-down advises fewer replicas, and leaves no broker cordoned.
func TestARefusedReassignmentNamesTheWayToRemoveABroker(t *testing.T) {
	m := newPolicyState(t, 3, ids(1, 2, 3)).image()
	_, refusals := Reassign(m, withPolicy.Policy(m), []Reassignment{{"t", 0, ids(1, 2)}}, false, nil)
	wantViolation(t, refusals[0], "kraftgo node cordon")
}
