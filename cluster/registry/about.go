package registry

import "github.com/kraftgo/kraftgo/cluster/buildinfo"

// Tools ask these paths to see whether a registry is there, and which one.

func (c *call) getClusterID() (any, error) {
	id := c.s.opts.Image().ClusterID()
	clusters := map[string]string{"kafka-cluster": id, "schema-registry-cluster": "schema-registry"}
	return map[string]any{"id": id, "scope": map[string]any{"path": []string{}, "clusters": clusters}}, nil
}

func (*call) getRelease() (any, error) {
	return map[string]string{"version": buildinfo.Release, "commitId": buildinfo.Current().Commit}, nil
}
