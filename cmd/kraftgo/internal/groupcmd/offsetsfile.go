package groupcmd

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// A file of offsets has a line for each partition: topic,partition,offset. A file of several groups
// has the group before the topic. Kafka's tool kafka-consumer-groups writes and reads these files
// too.

// groupExport prints the committed offsets of groups as such a file.
func groupExport(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "group", 1, 0)
	if err != nil {
		return err
	}
	return connection.WithReading(c, func(s *connection.Session) error {
		all, err := groups.DescribeMany(s.Ctx, s.Cluster, names...)
		if err != nil {
			return err
		}
		s.StopNotice()
		w := csv.NewWriter(c.App.Writer)
		for _, g := range all {
			for _, o := range g.Offsets {
				if o.Committed == nil {
					continue
				}
				line := []string{o.Topic, strconv.Itoa(int(o.Partition)), strconv.FormatInt(*o.Committed, 10)}
				if len(names) > 1 {
					line = slices.Insert(line, 0, escape.Cell(g.Group))
				}
				if err := w.Write(line); err != nil {
					return err
				}
			}
		}
		w.Flush()
		return w.Error()
	})
}

// readOffsetsFile returns the offsets that a file has for a group. The name "-" stands for the
// standard input.
func readOffsetsFile(c *cli.Context, name, group string) (operate.PartitionOffsets, error) {
	var text []byte
	var err error
	if name == "-" {
		text, err = io.ReadAll(c.App.Reader)
	} else {
		text, err = os.ReadFile(name)
	}
	if err != nil {
		return nil, fmt.Errorf("read the offsets: %w", err)
	}
	offsets, err := parseOffsets(text, group)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return offsets, nil
}

// parseOffsets reads the offsets of a group from the text of a file. It also accepts a file that a
// spreadsheet has saved, with another separator, and with a first line that names the columns.
func parseOffsets(text []byte, group string) (operate.PartitionOffsets, error) {
	if text = textfile.Decode(text); !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		return nil, errors.New("it is not UTF-8: save it as UTF-8")
	}
	rows, err := records.OpenTable(text)
	if err != nil {
		return nil, err
	}
	out, groups := operate.PartitionOffsets{}, map[string]bool{}
	var columns []int // from the names in the first row; nil: the usual order
	width := 0        // of the row with the names
	for isFirst := true; ; isFirst = false {
		fields, err := rows.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if named := findOffsetColumns(fields); named != nil {
			columns, width = named, len(fields)
			continue
		}
		fields = pickFields(fields, columns, width)
		if len(fields) == 0 || isFirst && strings.EqualFold(fields[len(fields)-1], "offset") {
			continue // other names of the columns
		}
		if len(fields) == 4 {
			if groups[fields[0]] = true; fields[0] != group && fields[0] != escape.Cell(group) {
				continue
			}
			fields = fields[1:]
		}
		if err := addOffsetLine(out, fields); err != nil {
			return nil, fmt.Errorf("line %d %w", rows.Line(), err)
		}
	}
	switch {
	case len(out) > 0:
		return out, nil
	case len(groups) > 0:
		return nil, fmt.Errorf("it has no offsets of group %s, only of others (%d)", group, len(groups))
	}
	return nil, errors.New("it has no offsets")
}

// findOffsetColumns returns the indexes of group, topic, partition and offset, if a row has these
// names. The group may be missing. Otherwise it returns nil.
func findOffsetColumns(fields []string) (columns []int) {
	for _, name := range []string{"group", "topic", "partition", "offset"} {
		if i := slices.IndexFunc(fields, func(f string) bool { return strings.EqualFold(f, name) }); i >= 0 {
			columns = append(columns, i)
		} else if name != "group" {
			return nil
		}
	}
	if len(columns) == 4 {
		return columns
	}
	// The column of the group may have another name.
	if i := slices.IndexFunc(fields, func(f string) bool { return strings.Contains(strings.ToLower(f), "group") }); i >= 0 {
		return slices.Insert(columns, 0, i)
	}
	if columns[0] == 1 && fields[0] != "" && !slices.Contains(columns, 0) {
		return slices.Insert(columns, 0, 0)
	}
	return columns
}

// pickFields returns the fields in some columns. If columns is nil, or the row lacks one of them or
// is wider than the header, it returns all fields but the empty ones at the end of the line.
func pickFields(fields []string, columns []int, width int) []string {
	if columns == nil || slices.Max(columns) >= len(fields) || strings.Join(fields[min(width, len(fields)):], "") != "" {
		for len(fields) > 0 && fields[len(fields)-1] == "" {
			fields = fields[:len(fields)-1]
		}
		return fields
	}
	picked := make([]string, len(columns))
	for i, column := range columns {
		picked[i] = fields[column]
	}
	return picked
}

// addOffsetLine adds the offset in the fields of a line. The caller puts "line" and its number
// before the text of an error.
func addOffsetLine(out operate.PartitionOffsets, fields []string) error {
	if len(fields) != 3 || fields[0] == "" {
		return fmt.Errorf("is %q: want topic,partition,offset", strings.Join(fields, ","))
	}
	topic := fields[0]
	partition, err := strconv.ParseInt(fields[1], 10, 32)
	if err != nil || partition < 0 {
		return fmt.Errorf("has partition %q: want a number from 0", fields[1])
	}
	offset, err := strconv.ParseInt(fields[2], 10, 64)
	if err != nil || offset < 0 {
		return fmt.Errorf("has offset %q: want a number from 0", fields[2])
	}
	if out[topic] == nil {
		out[topic] = map[int32]int64{}
	}
	if before, ok := out[topic][int32(partition)]; ok && before != offset {
		return fmt.Errorf("has another offset for partition %d of topic %s than an earlier line", partition, topic)
	}
	out[topic][int32(partition)] = offset
	return nil
}
