package backup

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func TestCheckLeaving(t *testing.T) {
	for _, c := range []struct {
		addresses []string
		leaves    bool
	}{
		{[]string{"none"}, true},
		{[]string{"none", "none", "none"}, true},
		{[]string{"/new", "/new", ""}, true},
		{[]string{"none", "/old", "/old"}, false},
		{[]string{"none", "none", "/old"}, false},
		{[]string{"/new", "", ""}, false},
		{[]string{"none", ""}, false},
	} {
		byBroker := map[wire.BrokerID]string{}
		for i, address := range c.addresses {
			byBroker[wire.BrokerID(i)] = address
		}
		if err := checkLeaving("/old", byBroker); (err == nil) != c.leaves {
			t.Errorf("brokers with %q: got %v, want leaving to be %t", c.addresses, err, c.leaves)
		}
	}
}
