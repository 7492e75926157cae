package clustercmd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// givenPlan is a plan that was read from a file.
type givenPlan struct {
	assignments []moves.Assignment
	dirs        []moves.ReplicaDir
	moves       []moves.Move // of the entries that say from which replicas they were planned
	isPlanned   bool         // 'reassign plan' has written it
}

// readPlan reads the plan that the argument of the command names.
func readPlan(c *cli.Context) (*givenPlan, error) {
	files, err := cmdline.ReadNames(c, "file", 1, 1)
	if err != nil {
		return nil, err
	}
	var text []byte
	if files[0] == "-" {
		text, err = io.ReadAll(c.App.Reader)
	} else {
		text, err = os.ReadFile(files[0])
	}
	if err != nil {
		return nil, fmt.Errorf("read the plan: %w", err)
	}
	plan, err := parsePlan(text)
	if err != nil {
		return nil, fmt.Errorf("%s %w", files[0], err)
	}
	return plan, nil
}

// planEntry is an entry of a plan as it is read. Topic and Partition are pointers, so that a
// missing partition does not count as partition 0.
type planEntry struct {
	Topic       *string  `json:"topic"`
	Partition   *int32   `json:"partition"`
	Replicas    []int32  `json:"replicas"`
	LogDirs     []string `json:"log_dirs"`
	PlannedFrom []int32  `json:"plannedFrom"`
}

// parsePlan reads a plan in the form of Kafka's kafka-reassign-partitions. Like Kafka's tool it
// ignores unknown fields. But an unknown field is an error if its name is probably a misspelling of
// a known one. The caller puts the name of the file before the text of an error.
func parsePlan(text []byte) (*givenPlan, error) {
	if text = textfile.Decode(text); bytes.IndexByte(text, 0) >= 0 {
		return nil, errors.New("is no plan: it is UTF-16 without a byte-order mark, or not a text file; save it as UTF-8")
	}
	if !utf8.Valid(text) {
		return nil, errors.New("is no plan: it is not UTF-8; save it as UTF-8")
	}
	f := struct {
		Version    int         `json:"version"`
		Partitions []planEntry `json:"partitions"`
		Planned    any         `json:"planned"`
	}{Version: 1} // Kafka's tool assumes this version too if a plan has none
	if err := json.Unmarshal(text, &f); err != nil {
		return nil, fmt.Errorf("is no plan: %w", explainPlanError(text, err))
	}
	if err := checkFields(text); err != nil {
		return nil, fmt.Errorf("is no plan: %w", err)
	}
	if f.Version != 1 {
		return nil, fmt.Errorf("has version %d, this kraftgo knows 1", f.Version)
	}
	var present struct{ Partitions, Topics json.RawMessage }
	switch err := json.Unmarshal(text, &present); {
	case err != nil:
		return nil, fmt.Errorf("is no plan: %w", err)
	case present.Partitions == nil && present.Topics != nil:
		return nil, errors.New("is no plan: it lists topics, as for 'kafka-reassign-partitions --generate'. 'kraftgo reassign plan --spread --topic TOPIC' makes a plan for a topic")
	case present.Partitions == nil:
		return nil, errors.New("is no plan: it has no field partitions")
	}
	seen := map[operate.TopicPartition]bool{}
	plan := &givenPlan{isPlanned: f.Planned == true}
	for i, p := range f.Partitions {
		if p.Topic == nil || p.Partition == nil {
			return nil, fmt.Errorf("is no plan: entry %d of its partitions has no topic, or no partition", i+1)
		}
		at := operate.TopicPartition{Topic: *p.Topic, Partition: *p.Partition}
		if seen[at] || len(p.Replicas) == 0 {
			return nil, fmt.Errorf("is no plan: partition %s stands there twice, or without replicas", at)
		}
		seen[at] = true
		plan.assignments = append(plan.assignments, moves.Assignment{Topic: *p.Topic, Partition: *p.Partition, Replicas: p.Replicas})
		if p.PlannedFrom != nil {
			plan.moves = append(plan.moves, moves.Move{Topic: *p.Topic, Partition: *p.Partition, From: p.PlannedFrom, To: p.Replicas})
		}
		for k, path := range p.LogDirs {
			switch {
			case path == "any":
			case len(p.LogDirs) != len(p.Replicas):
				return nil, fmt.Errorf("is no plan: partition %s has %s and %d log_dirs; give a path or \"any\" for each replica", at, plural.Count(len(p.Replicas), "replica"), len(p.LogDirs))
			default:
				plan.dirs = append(plan.dirs, moves.ReplicaDir{TopicPartition: at, Broker: p.Replicas[k], Path: cmp.Or(strings.TrimRight(path, "/"), path)})
			}
		}
	}
	return plan, nil
}

// The fields of a plan and of its entries.
var (
	planFields  = []string{"version", "partitions"}
	entryFields = []string{"topic", "partition", "replicas", "log_dirs"}
)

// checkFields returns an error if an object has a field twice, or if the name of a field is
// probably misspelt. It looks for fields that are there twice, since the json package would take
// the last one without an error.
func checkFields(text []byte) error {
	// container is a JSON object, or a JSON array, whose end was not read yet.
	type container struct {
		fields      map[string]bool // nil: an array
		isValueNext bool            // the next token is the value of a field, and not the name of one
	}
	var open []container
	d := json.NewDecoder(bytes.NewReader(text))
	for {
		token, err := d.Token()
		if err != nil {
			return nil // at the end, or at a fault that json.Unmarshal reports
		}
		if token == json.Delim('}') || token == json.Delim(']') {
			open = open[:len(open)-1]
		} else if n := len(open); n > 0 && open[n-1].fields != nil {
			if !open[n-1].isValueNext {
				word, _ := token.(string)     // the name of a field is a string
				name := strings.ToLower(word) // the json package ignores case
				if open[n-1].fields[name] {
					return fmt.Errorf("an object in it has the field %q twice", word)
				}
				known := entryFields
				if n == 1 {
					known = planFields
				}
				if meant := config.NearestOf(known, name, 2); meant != "" && meant != name {
					return fmt.Errorf("%q is no field there; did you mean %q?", word, meant)
				}
				open[n-1].fields[name], open[n-1].isValueNext = true, true
				continue
			}
			open[n-1].isValueNext = false
		}
		switch token {
		case json.Delim('{'):
			open = append(open, container{fields: map[string]bool{}})
		case json.Delim('['):
			open = append(open, container{})
		}
	}
}

// explainPlanError returns an error that says why a file is no plan in JSON. The parameter err is
// the error of the json package. If a value has the wrong type, the text of err has names of Go
// types, so explainPlanError does not use that text.
func explainPlanError(text []byte, err error) error {
	var typeErr *json.UnmarshalTypeError
	var syntax *json.SyntaxError
	switch {
	case errors.As(err, &typeErr) && typeErr.Field == "":
		return fmt.Errorf("it is a JSON %s, and is to be an object with the field partitions", typeErr.Value)
	case errors.As(err, &typeErr):
		return fmt.Errorf("%s is a %s, and is to be %s", typeErr.Field, typeErr.Value, records.JSONKinds[typeErr.Type.Kind()])
	case errors.As(err, &syntax):
		line := 1 + bytes.Count(text[:min(int(syntax.Offset), len(text))], []byte("\n"))
		hint := ""
		if bytes.Contains(text, []byte("artition reassignment")) || bytes.Contains(text, []byte("replica assignment")) {
			hint = ". It looks like all that 'kafka-reassign-partitions --generate' prints: keep only the last line"
		}
		return fmt.Errorf("line %d: %w%s", line, err, hint)
	}
	why, _ := records.JSONReason(err)
	return errors.New(why)
}
