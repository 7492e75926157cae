package clientlogin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/storage/bucket/awskeys"
)

// These properties have the keys for the IAM login. Their names are those of the system properties of Amazon's Java library.
const (
	awsKeyID        = "aws.accessKeyId"
	awsSecretKey    = "aws.secretAccessKey"
	awsSessionToken = "aws.sessionToken"
	awsRegion       = "aws.region"
)

// awsInstanceRole lets a command ask the metadata address of its instance for keys. It is not portable.
const awsInstanceRole = "aws.instanceRole"

// findAWSKeys returns the properties with the keys and the region for an IAM login. It takes the keys from the properties, or else from
// the sources of package awskeys. If the keys expire, it also returns the source that renews them.
//
// Only commands call it. In a broker, it would give the broker's own identity to the client that has defined a mirror.
func findAWSKeys(properties, login map[string]string) (found map[string]string, renewer *awskeys.Source, err error) {
	if login["awsRoleArn"] != "" {
		return nil, nil, errors.New("sasl.jaas.config: awsRoleArn is not supported; remove it, and use the role's keys: " + awskeys.ExportAdvice)
	}
	role := strings.ToLower(strings.TrimSpace(properties[awsInstanceRole]))
	if role != "" && role != "true" && role != "false" {
		return nil, nil, fmt.Errorf("%s=%s: want true or false", awsInstanceRole, role)
	}
	source := &awskeys.Source{Profile: login["awsProfileName"], MayAskInstance: role == "true"}
	keys := awskeys.Keys{ID: properties[awsKeyID], Secret: properties[awsSecretKey], SessionToken: properties[awsSessionToken]}
	if keys.ID+keys.Secret != "" {
		keys, err = keys.Checked("the client properties")
	} else {
		keys, err = source.Get(context.Background()) // the source has time limits
	}
	switch {
	case errors.Is(err, awskeys.ErrNoSource):
		return nil, nil, fmt.Errorf("the IAM login has no keys: set %s and %s in the client properties, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or %s=true for the role of this instance; %s",
			awsKeyID, awsSecretKey, awsInstanceRole, awskeys.ExportAdvice)
	case err != nil:
		return nil, nil, fmt.Errorf("the IAM login: %w", err)
	case !keys.Expires.IsZero():
		renewer = source
	}
	found = map[string]string{}
	for name, value := range map[string]string{awsKeyID: keys.ID, awsSecretKey: keys.Secret, awsSessionToken: keys.SessionToken, awsRegion: cmp.Or(properties[awsRegion], source.Region())} {
		if value = strings.TrimSpace(value); value != "" {
			found[name] = value
		}
	}
	return found, renewer, nil
}
