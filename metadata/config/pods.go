package config

import (
	"fmt"
	"strconv"
	"strings"
)

// The settings of a node that is a pod of a StatefulSet in Kubernetes.
const (
	PodName     = "cluster.pod.name"
	PodUID      = "cluster.pod.uid"
	PodListener = "cluster.pod.listener"
)

var podKeys = []Key{
	{Name: PodName, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "The name of the node's pod in a StatefulSet, such as events-2. A new broker takes the pod's number as its id if that is free."},
	{Name: PodUID, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "The UID of the node's pod. If it is set, a decommissioned broker stays idle in that pod, and joins again in a new pod."},
	{Name: PodListener, Scope: Broker, Type: String, NullDefault: true, Origin: Kraftgo, Doc: "The listener whose port in advertised.listeners is increased by the pod's number, as needed for NodePorts."},
}

// PodNumber returns the number at the end of the name of a StatefulSet's pod.
func PodNumber(name string) (int, error) {
	at := strings.LastIndexByte(name, '-')
	number, err := strconv.ParseUint(name[at+1:], 10, 16)
	if at < 1 || err != nil {
		return 0, fmt.Errorf("%s=%s: want the name of a StatefulSet's pod, which ends with a number below 65536, as in events-2", PodName, name)
	}
	return int(number), nil
}
