package store

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/kraftgo/kraftgo/storage/bucket/awskeys"
)

// addressOptions has the options of an address of S3, with their values; nil: any.
var addressOptions = map[string][]string{
	"endpoint":      nil,
	"region":        nil,
	"profile":       nil,
	"instance-role": {"true", "false"},
	"addressing":    {"auto", "path", "virtual"},
	"dual-stack":    {"true", "false"},
	"sse":           {"AES256", "aws:kms"},
	"sse-kms-key":   nil,
}

var addressings = map[string]minio.BucketLookupType{"path": minio.BucketLookupPath, "virtual": minio.BucketLookupDNS}

var errLoginInAddress = errors.New("the address of the bucket has a login, which logs would show: give it in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in the variables of your cloud ('kraftgo manual backup')")

// strictOptions finds the options that must not be dropped silently. The others were, by earlier releases, and an
// address that has worked there must go on working.
var strictOptions = regexp.MustCompile(`(?:^|[&;?])(profile|addressing|dual-stack|sse-kms-key|sse)\b`)

func checkOptions(query url.Values, known map[string][]string) error {
	for name := range query {
		values, isKnown := known[name]
		switch value := query.Get(name); {
		case !isKnown:
			return fmt.Errorf("the address of the bucket has the option %q: want one of %s", name, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		case value != "" && values != nil && !slices.Contains(values, value):
			return fmt.Errorf("the address of the bucket has %s=%s: want %s", name, value, strings.Join(values, " or "))
		}
	}
	return nil
}

func checkAddress(u *url.URL) error {
	query := u.Query()
	if err := checkOptions(query, addressOptions); err != nil {
		return err
	}
	for _, match := range strictOptions.FindAllStringSubmatch(u.RawQuery, -1) {
		if name := match[1]; len(query[name]) != 1 || query.Get(name) == "" {
			return fmt.Errorf("the address of the bucket must have the option %s once, with a value, and & between its options", name)
		}
	}
	switch {
	case u.User != nil:
		return errLoginInAddress
	case u.Host == "" || u.Port() != "":
		return errors.New("the address of the bucket must begin with s3://BUCKET. For another server than Amazon's, add ?endpoint=https://HOST:PORT")
	}
	return nil
}

// serverOf returns the endpoint and the region for the options of an address. A profile counts only if the address names
// it. Otherwise a file that was written for other programs would move a backup to another server.
func serverOf(query url.Values) (endpoint *url.URL, region string, err error) {
	var text string
	if profile := query.Get("profile"); profile != "" {
		text, region, err = awskeys.S3Server(profile)
		if err != nil {
			return nil, "", err
		}
	}
	text = cmp.Or(query.Get("endpoint"), text, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com")
	region = cmp.Or(query.Get("region"), region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	endpoint, err = parseEndpoint(text, "")
	return endpoint, region, err
}

// parseEndpoint accepts no path but the allowed one.
func parseEndpoint(text, allowedPath string) (*url.URL, error) {
	endpoint, err := url.Parse(text)
	switch {
	case err == nil && endpoint.User != nil:
		return nil, errLoginInAddress
	case err != nil, endpoint.Scheme != "http" && endpoint.Scheme != "https", endpoint.Host == "", prefixOf(endpoint) != "" && prefixOf(endpoint) != allowedPath+"/":
		return nil, errors.New("the endpoint of the bucket must be https://HOST or http://HOST, with a port if needed")
	}
	return endpoint, nil
}

// prefixOf returns the path without its first slash. It is "" or ends with a slash.
func prefixOf(u *url.URL) string { return strings.TrimPrefix(strings.Trim(u.Path, "/")+"/", "/") }

var signatureOption = regexp.MustCompile(`(?i)([?&;]|%3F|%26)sig(=|%3D)|AccountKey=`)

// HasLogin reports whether an address has a password, a key or a signature, which must not be shown.
func HasLogin(address string) bool {
	return strings.Contains(address, "://") && strings.Contains(address, "@") || signatureOption.MatchString(address)
}

// checkCloudAddress is checkAddress for Azure and Google.
func checkCloudAddress(u *url.URL) error {
	if HasLogin(u.String()) {
		return errLoginInAddress
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return errors.New("the address of the bucket must have & between its options")
	}
	return checkOptions(query, map[string][]string{"endpoint": nil, "instance-role": addressOptions["instance-role"]})
}

// encryptionOf returns the encryption that uploads ask of the server, or nil.
func encryptionOf(query url.Values) (encrypt.ServerSide, error) {
	key := query.Get("sse-kms-key")
	switch kind := query.Get("sse"); {
	case kind == "AES256" && key != "":
		return nil, errors.New("the address of the bucket has sse-kms-key with sse=AES256: want sse=aws:kms")
	case kind == "AES256":
		return encrypt.NewSSE(), nil
	case kind == "aws:kms", key != "":
		return encrypt.NewSSEKMS(key, nil)
	}
	return nil, nil
}
