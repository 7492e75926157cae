package awskeys

import (
	"cmp"
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go/logging"
)

// assumeRole returns the keys of a profile with a role_arn. AWS's library follows its source, which may be another role.
func (s *Source) assumeRole(profile string, values map[string]string) (Keys, error) {
	origin := "the AWS profile " + profile
	switch {
	case values["source_profile"]+values["credential_source"]+values["web_identity_token_file"] == "":
		return Keys{}, fmt.Errorf("%s assumes a role, and does not say as whom: add source_profile, credential_source or web_identity_token_file", origin)
	case values["mfa_serial"] != "":
		return Keys{}, fmt.Errorf("%s needs a code for MFA, for which kraftgo cannot ask: %s", origin, ExportAdvice)
	case values["credential_source"] == "Ec2InstanceMetadata" && !s.MayAskInstance:
		return Keys{}, fmt.Errorf("%s needs the role of this instance: allow that with instance-role=true in the address of a bucket, or with the client property aws.instanceRole=true", origin)
	}
	// A source profile may lead to the instance too.
	instance := imds.ClientDisabled
	if s.MayAskInstance {
		instance = imds.ClientDefaultEnableState
	}
	ctx, cancel := context.WithTimeout(context.Background(), processTimeout+requestTimeout)
	defer cancel()
	loaded, err := config.LoadDefaultConfig(ctx,
		config.WithSharedConfigProfile(profile),
		config.WithSharedConfigFiles([]string{configFile()}),
		config.WithSharedCredentialsFiles([]string{credentialsFile()}),
		config.WithEC2IMDSClientEnableState(instance),
		config.WithDefaultsMode("standard"), // "auto" would ask the instance for its region
		config.WithDefaultRegion("us-east-1"),
		config.WithLogger(logging.Nop{}),
	)
	if err != nil {
		return Keys{}, fmt.Errorf("%s: %w", origin, err)
	}
	v, err := loaded.Credentials.Retrieve(ctx)
	if err != nil {
		return Keys{}, fmt.Errorf("could not assume the role of %s: %w", origin, err)
	}
	return Keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken, v.Expires}.Checked("the response for the role of " + origin)
}

// S3Server returns the endpoint and the region that a profile has for S3. Each may be "".
func S3Server(profile string) (endpoint, region string, _ error) {
	ctx := context.Background() // only files are read
	loaded, err := config.LoadSharedConfigProfile(ctx, profile, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles = []string{configFile()}
		o.CredentialsFiles = []string{credentialsFile()}
	})
	if err != nil {
		return "", "", fmt.Errorf("the AWS profile %s, in %s and %s: %w", profile, configFile(), credentialsFile(), err)
	}
	ofService, _, err := loaded.GetServiceBaseEndpoint(ctx, "S3")
	return cmp.Or(ofService, loaded.BaseEndpoint), loaded.Region, err
}
