package clientlogin

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// These properties have the keys for the IAM login. Their names are those of the system properties of Amazon's Java library.
const (
	awsKeyID        = "aws.accessKeyId"
	awsSecretKey    = "aws.secretAccessKey"
	awsSessionToken = "aws.sessionToken"
	awsRegion       = "aws.region"
)

const exportAdvice = "'aws configure export-credentials --format env' prints keys for the environment"

// findAWSKeys returns the properties with the keys and the region for an IAM login. It takes the keys from the first of these that has
// them: the properties, the profile that the option awsProfileName names, the environment, and the profile of AWS_PROFILE or the default
// one. It asks no service for keys. Only commands call it.
func findAWSKeys(properties, login map[string]string) (found map[string]string, err error) {
	if login["awsRoleArn"] != "" {
		return nil, errors.New("sasl.jaas.config: awsRoleArn is not supported; remove it, and use the role's keys: " + exportAdvice)
	}
	named := login["awsProfileName"]
	profile := cmp.Or(named, os.Getenv("AWS_PROFILE"), "default")
	origin, keys := "the client properties", [3]string{properties[awsKeyID], properties[awsSecretKey], properties[awsSessionToken]}
	if keys[0]+keys[1] == "" && named == "" {
		origin, keys = "the environment", [3]string{os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SESSION_TOKEN")}
	}
	region := cmp.Or(properties[awsRegion], os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	if keys[0]+keys[1] == "" || region == "" {
		values, err := readAWSProfile(profile)
		region = cmp.Or(region, values["region"])
		if keys[0]+keys[1] == "" {
			if err != nil {
				return nil, err
			}
			origin, keys = "the AWS profile "+profile, [3]string{values["aws_access_key_id"], values["aws_secret_access_key"], values["aws_session_token"]}
			if values["role_arn"] != "" {
				return nil, fmt.Errorf("%s assumes a role, which is not supported: %s", origin, exportAdvice)
			}
		}
	}
	switch {
	case keys[0]+keys[1] == "":
		return nil, fmt.Errorf("the IAM login has no keys, and %s has none: set %s and %s in the client properties, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; %s", origin, awsKeyID, awsSecretKey, exportAdvice)
	case keys[0] == "" || keys[1] == "":
		return nil, fmt.Errorf("the IAM login needs both the id of an access key and its secret, and finds only one in %s", origin)
	}
	found = map[string]string{}
	for name, value := range map[string]string{awsKeyID: keys[0], awsSecretKey: keys[1], awsSessionToken: keys[2], awsRegion: region} {
		if value = strings.TrimSpace(value); value != "" {
			found[name] = value
		}
	}
	return found, nil
}

// readAWSProfile returns the values of a profile in the two files of Amazon's tools. Those in the credentials file win.
func readAWSProfile(profile string) (map[string]string, error) {
	home, _ := os.UserHomeDir() // without one, the files are not found
	values := map[string]string{}
	for _, file := range []struct{ variable, name, section string }{
		{"AWS_CONFIG_FILE", "config", "profile " + profile}, {"AWS_SHARED_CREDENTIALS_FILE", "credentials", profile},
	} {
		text, err := readSmallFile(cmp.Or(os.Getenv(file.variable), filepath.Join(cmp.Or(home, "/"), ".aws", file.name)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("the keys for the IAM login: %w", err)
		}
		isInside := false
		for line := range strings.Lines(text) {
			line = strings.TrimSpace(line)
			if rest, ok := strings.CutPrefix(line, "["); ok {
				name, _, _ := strings.Cut(rest, "]")
				name = strings.Join(strings.Fields(name), " ")
				isInside = name == file.section || name == profile && profile == "default"
			} else if name, value, ok := strings.Cut(line, "="); ok && isInside {
				if words := strings.Fields(value); len(words) > 0 { // a comment may follow
					values[strings.ToLower(strings.TrimSpace(name))] = strings.Trim(words[0], `"'`)
				}
			}
		}
	}
	return values, nil
}

// readSmallFile returns the text of a file without its byte order mark.
func readSmallFile(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxAWSFileBytes+1))
	switch {
	case len(text) > maxAWSFileBytes:
		return "", fmt.Errorf("%s has more than %d bytes", name, maxAWSFileBytes)
	case bytes.IndexByte(text, 0) >= 0:
		return "", fmt.Errorf("%s is not UTF-8: save it as that", name)
	}
	return strings.TrimPrefix(string(text), "\ufeff"), err
}

const maxAWSFileBytes = 1 << 20
