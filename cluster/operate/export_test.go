package operate

// Tests with nodes are in package operate_test, since a node's console imports this package.

var (
	SettingsOfTopics = (*Client).settingsOfTopics
	CheckHealth      = (*Client).checkHealth
)

func (b *Bundle) Contents(name string) []byte { return b.contents[name] }

// DiskPercent returns the limit for disks with which the layout plans.
func (l *Layout) DiskPercent() int { return l.limits.DiskPercent }
