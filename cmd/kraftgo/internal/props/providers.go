package props

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// Config providers (KIP-297, KIP-421) keep secrets out of settings: a value refers to a variable or
// a file. The references are resolved here, when the program reads its own file, flags and
// environment. A broker has no code for them, so a request cannot make it read a variable or file.

// ProvidersSetting is the name of the setting that declares providers.
const ProvidersSetting = "config.providers"

// ProviderReference matches ${PROVIDER:KEY} and ${PROVIDER:PATH:KEY}. A path may begin with a drive
// of Windows.
var ProviderReference = regexp.MustCompile(`\$\{([^}:]*):(?:((?:[A-Za-z]:[/\\])?[^}:]*):)?([^}]*)\}`)

// provider returns the value for a reference. Its errors never have that value in them.
type provider func(path, key string) (string, error)

// providerClasses are Kafka's providers by their usual names, with which the class may be left out.
var providerClasses = map[string]string{"env": "EnvVarConfigProvider", "file": "FileConfigProvider", "dir": "DirectoryConfigProvider", "directory": "DirectoryConfigProvider"}

// isProviderSetting reports whether a setting declares providers.
func isProviderSetting(name string) bool {
	return name == ProvidersSetting || strings.HasPrefix(name, ProvidersSetting+".")
}

// resolveProviders returns the settings with the references replaced by their values, and without
// the declarations of the providers. As in Kafka, a reference to a provider that is not declared is
// plain text, and so is a reference in a resolved value.
func resolveProviders(c *cli.Context, settings map[string]string) (map[string]string, error) {
	providers := map[string]provider{}
	for _, name := range config.SplitList(settings[ProvidersSetting]) {
		p, err := newProvider(c, name, settings)
		if err != nil {
			return nil, err
		}
		providers[name] = p
	}
	out := map[string]string{}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if isProviderSetting(name) {
			continue
		}
		out[name] = ProviderReference.ReplaceAllStringFunc(settings[name], func(reference string) string {
			parts := ProviderReference.FindStringSubmatch(reference)
			p := providers[parts[1]]
			if p == nil {
				noteUndeclaredProvider(c, name, parts[1])
				return reference
			}
			value, err := p(parts[2], parts[3])
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %s: %w", name, reference, err))
			}
			return value
		})
	}
	return out, errors.Join(errs...)
}

// passwordInURL matches the beginning of a URL that has a password.
var passwordInURL = regexp.MustCompile(`://[^/@:]*:[^/@]+@`)

// ResolveNodeSettings is resolveProviders for a node. A node reports the settings that are not
// passwords to its clients, so a reference must not put a password into a URL in one of them.
func ResolveNodeSettings(c *cli.Context, settings map[string]string) (map[string]string, error) {
	resolved, err := resolveProviders(c, settings)
	for name, value := range resolved {
		if k := config.Lookup(config.Broker, name); k != nil && !k.Sensitive() && value != settings[name] && passwordInURL.MatchString(value) {
			return nil, fmt.Errorf("%s: a config provider gives this URL a password, which clients could read with the broker's settings; use a URL without one", name)
		}
	}
	return resolved, err
}

// noteUndeclaredProvider prints once that a setting has what looks like a reference. Otherwise its
// text would become a password without a word.
func noteUndeclaredProvider(c *cli.Context, setting, name string) {
	note := fmt.Sprintf("kraftgo: %s has ${%s:...}, which is used as it is written; set %s=%[2]s to have it replaced\n", setting, name, ProvidersSetting)
	if providerClasses[name] == "" || c.App.Metadata[note] != nil {
		return
	}
	if c.App.Metadata == nil {
		c.App.Metadata = map[string]any{}
	}
	c.App.Metadata[note] = true
	fmt.Fprint(c.App.ErrWriter, note)
}

func newProvider(c *cli.Context, name string, settings map[string]string) (provider, error) {
	prefix := ProvidersSetting + "." + name + "."
	class := cmp.Or(strings.TrimSpace(settings[prefix+"class"]), providerClasses[name])
	allowedPaths := config.SplitList(settings[prefix+"param.allowed.paths"])
	switch class[strings.LastIndexByte(class, '.')+1:] {
	case "EnvVarConfigProvider":
		allowed, err := regexp.Compile(`\A(?:` + cmp.Or(strings.TrimSpace(settings[prefix+"param.allowlist.pattern"]), ".*") + `)\z`)
		if err != nil {
			return nil, fmt.Errorf("%sparam.allowlist.pattern: %w", prefix, err)
		}
		return func(path, key string) (string, error) { return provideVariable(c, allowed, path, key) }, nil
	case "FileConfigProvider":
		return func(path, key string) (string, error) { return provideProperty(c, allowedPaths, path, key) }, nil
	case "DirectoryConfigProvider":
		return func(path, key string) (string, error) { return provideFile(allowedPaths, path, key) }, nil
	}
	return nil, fmt.Errorf("%sclass=%s: want Kafka's EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider; kraftgo runs no other Java class", prefix, class)
}

func provideVariable(c *cli.Context, allowed *regexp.Regexp, path, name string) (string, error) {
	value, isSet := environ.Of(c).Variables.Lookup(name)
	switch {
	case path != "":
		return "", errors.New("want only the name of a variable after the provider")
	case !allowed.MatchString(name):
		return "", errors.New("the provider's allowlist.pattern does not allow this variable")
	case !isSet:
		return "", errors.New("this environment variable is not set")
	}
	return value, nil
}

// provideProperty returns the value of a key in a properties file.
func provideProperty(c *cli.Context, allowedPaths []string, path, key string) (string, error) {
	if err := checkProviderPath(allowedPaths, path); err != nil {
		return "", err
	}
	properties, err := ReadSettingsFile(c, path)
	if err != nil {
		return "", err
	}
	value, ok := properties[key]
	if !ok {
		return "", fmt.Errorf("the file has no line %s=VALUE", key)
	}
	return value, nil
}

// provideFile returns the whole content of a file in a directory.
func provideFile(allowedPaths []string, dir, name string) (string, error) {
	if err := checkProviderPath(allowedPaths, dir); err != nil {
		return "", err
	}
	if filepath.Base(name) != name {
		return "", errors.New("want the name of a file in that directory after the last colon")
	}
	content, err := os.ReadFile(filepath.Join(dir, name))
	return string(content), err
}

// checkProviderPath returns an error unless path is in one of the allowed ones, or there are none.
func checkProviderPath(allowed []string, path string) error {
	if path == "" {
		return errors.New("want a path and a key, as in ${file:/etc/kraftgo/secrets.properties:password}")
	}
	isAllowed := len(allowed) == 0 || slices.ContainsFunc(allowed, func(dir string) bool {
		below, err := filepath.Rel(dir, path)
		return err == nil && filepath.IsLocal(below)
	})
	if !isAllowed {
		return errors.New("the provider's allowed.paths do not have this path")
	}
	return nil
}

// WithAbsoluteReferences returns a value whose references to files do not depend on the working
// directory. The parameter providers has the declared providers.
func WithAbsoluteReferences(value string, providers []string) string {
	return ProviderReference.ReplaceAllStringFunc(value, func(reference string) string {
		parts := ProviderReference.FindStringSubmatch(reference)
		path, err := filepath.Abs(parts[2])
		if err != nil || parts[2] == "" || !slices.Contains(providers, parts[1]) {
			return reference
		}
		return "${" + parts[1] + ":" + path + ":" + parts[3] + "}"
	})
}
