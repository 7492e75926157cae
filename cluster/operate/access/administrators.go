package access

import (
	"context"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// HasOtherAdministrator reports whether a user with a stored password, other than the given one,
// may alter the cluster from every address, and so manage users and ACLs. If the brokers do not
// report enough to decide that, any other user counts.
func HasOtherAdministrator(ctx context.Context, c *operate.Client, user string) (bool, error) {
	others, err := Users(ctx, c)
	if others = slices.DeleteFunc(others, func(u User) bool { return u.Name == user }); err != nil || len(others) == 0 {
		return false, err
	}
	acls, aclErr := ACLs(ctx, c, ACLFilter{Type: auth.ClusterResource.Type, Name: auth.ClusterResource.Name})
	settings, settingsErr := c.AnyBrokerSettings(ctx)
	if aclErr != nil || settingsErr != nil { // ACLs are off, or this client may not read the settings
		return true, ctx.Err()
	}
	for _, u := range others {
		access, err := decideAccess(acls, settings, auth.Caller{Principal: auth.User(u.Name)}, auth.Alter, auth.ClusterResource)
		if err != nil || access.Allowed || access.Doubt != "" {
			return err == nil, err
		}
	}
	return false, nil
}
