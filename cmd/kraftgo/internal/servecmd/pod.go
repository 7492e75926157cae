//go:build linux || darwin

package servecmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/kubernetes"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// servedFile is the file in the data directory with the UID of the pod in which the node has last
// started. A broker that is removed must not join again when only its container is restarted.
const servedFile = "pod"

// configurePod completes the configuration of a node that is a pod of a StatefulSet.
func configurePod(conf *cluster.Config) error {
	s := conf.Settings
	number, err := config.PodNumber(s[config.PodName])
	if err != nil && s[config.PodName]+s[config.PodListener] != "" {
		return err
	}
	if listener := s[config.PodListener]; listener != "" {
		if s["advertised.listeners"], err = shiftListener(s["advertised.listeners"], listener, number); err != nil {
			return err
		}
	}
	if uid := s[config.PodUID]; uid != "" {
		served, err := readNote(conf.Data, servedFile)
		if err != nil {
			return err
		}
		conf.Rejoin = served != uid
	}
	if s[config.PodName] == "" || s["broker.rack"] != "" {
		return nil
	}
	zone, err := readNote(conf.Data, zoneFile)
	if zone != "" {
		s["broker.rack"] = zone
	}
	return err
}

// shiftListener adds a number to the port of one listener in a value of advertised.listeners.
func shiftListener(list, listener string, number int) (string, error) {
	addresses := config.SplitList(list)
	for i, a := range addresses {
		if name, _, _ := strings.Cut(a, "://"); strings.EqualFold(name, listener) {
			addresses[i] = shiftPorts(a, number)
			return strings.Join(addresses, ","), nil
		}
	}
	return "", fmt.Errorf("%s=%s: advertised.listeners has no such listener", config.PodListener, listener)
}

// noteServed notes in the data directory that the node has started in its pod, if it has one.
func noteServed(conf cluster.Config) error {
	if uid := conf.Settings[config.PodUID]; uid != "" {
		return writeNote(conf.Data, servedFile, uid)
	}
	return nil
}

// idleIfRemoved is called with the error with which a node has ended. If the node is a pod and was
// removed from its cluster, it waits for a signal, since an exit would end in a crash loop.
func idleIfRemoved(ctx context.Context, conf cluster.Config, ended error) error {
	if conf.Settings[config.PodUID] == "" || ctx.Err() != nil || ended != nil && !cluster.IsRemoved(ended) {
		return ended
	}
	if ended != nil {
		conf.Log.Error("the node cannot serve", "error", ended)
	}
	conf.Log.Warn("the broker was removed from the cluster, and stays idle until its pod ends. In a new pod it joins again, unless replicas are still assigned to it")
	<-ctx.Done()
	return nil
}

// checkNodeSettings returns an error if a node would refuse the name or the value of a setting, or if
// the chart could not work with it. It leaves out values that refer to a provider, which only the
// node can resolve.
func checkNodeSettings(pairs []cmdline.Pair, isSecure bool) (err error) {
	settings := map[string]string{}
	for _, p := range pairs {
		if !strings.Contains(p.Value, "${") {
			if settings[p.Key], err = config.WithoutUnit(p.Key, p.Value); err != nil {
				return err
			}
		}
	}
	settings = config.CanonicalSettings(settings)
	if _, err := cluster.CheckSettings(settings); err != nil {
		return err
	}
	return kubernetes.CheckSettings(settings, isSecure)
}
