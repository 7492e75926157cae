package standincmd

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/servecmd"
)

const storageFlags = "config|c= cluster-id|t= add-scram|S=... ignore-formatted|g standalone|s no-initial-controllers|N initial-controllers|I="

// runStorage is kafka-storage.
func runStorage(c *cli.Context, a arguments) error {
	switch strings.Join(a.words, " ") {
	case "random-uuid":
		fmt.Fprintln(c.App.Writer, randomID())
		return nil
	case "format":
		return formatStorage(c, a)
	}
	return fmt.Errorf("%w anything but random-uuid and format", errUnsupported)
}

// randomID returns an id that a cluster can have, and that cannot be taken for a flag.
func randomID() string {
	for {
		var raw [16]byte
		rand.Read(raw[:]) // never fails
		if id := base64.RawURLEncoding.EncodeToString(raw[:]); !strings.Contains(id, "-") {
			return id
		}
	}
}

func formatStorage(c *cli.Context, a arguments) error {
	format, err := readFormat(a)
	if err != nil {
		return err
	}
	switch dir, isNew, err := servecmd.FormatDirectory(c, a.value("config"), format); {
	case err != nil:
		return err
	case isNew:
		fmt.Fprintf(c.App.Writer, "Formatting metadata directory %s\n", dir)
	case a.has("ignore-formatted"):
		fmt.Fprintln(c.App.Writer, "All of the log directories are already formatted.")
	default:
		fmt.Fprintf(c.App.ErrWriter, "Log directory %s is already formatted.\n", dir)
		return errors.New("nothing was changed; with --ignore-formatted, that is no error")
	}
	return nil
}

func readFormat(a arguments) (kafkaimage.Format, error) {
	format := kafkaimage.Format{
		ClusterID: a.value("cluster-id"), InitialControllers: a.value("initial-controllers"),
		IsStandalone: a.has("standalone"), OnlyJoins: a.has("no-initial-controllers"),
	}
	if err := a.require("config", "cluster-id"); err != nil {
		return format, err
	}
	if given := a.given("standalone", "no-initial-controllers", "initial-controllers"); len(given) > 1 {
		return format, fmt.Errorf("give either --%s or --%s", given[0], given[1])
	}
	for _, text := range a.flags["add-scram"] {
		user, ok := parseUser(text)
		if !ok {
			return format, errors.New("--add-scram: want SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same for SCRAM-SHA-512. " +
				"A first user gets a random salt and 4096 iterations; 'kraftgo user add' can change its password later")
		}
		format.Users = append(format.Users, user)
	}
	return format, kafkaimage.CheckClusterID("--cluster-id", format.ClusterID)
}

var credentialForm = regexp.MustCompile(`^(SCRAM-SHA-(?:256|512))=\[(.*)\]$`)

// parseUser reads a value of --add-scram.
func parseUser(text string) (user kafkaimage.User, ok bool) {
	parts := credentialForm.FindStringSubmatch(text)
	if parts == nil {
		return user, false
	}
	user.Mechanism = parts[1]
	for pair := range strings.SplitSeq(parts[2], ",") {
		name, value, _ := strings.Cut(pair, "=")
		if len(value) >= 2 && strings.HasPrefix(value, `"`) && strings.HasSuffix(value, `"`) {
			value = value[1 : len(value)-1]
		}
		switch {
		case name == "name":
			user.Name = value
		case name == "password":
			user.Password = value
		case name != "iterations" || value != "4096":
			return user, false
		}
	}
	return user, user.Name != "" && user.Password != ""
}
