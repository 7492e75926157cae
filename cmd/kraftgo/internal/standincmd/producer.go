package standincmd

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
)

const producerFlags = "bootstrap-server|broker-list= command-config|producer.config= command-property|producer-property=... topic= property|reader-property=..."

// maxLineBytes is the default max.request.size of Kafka's producer.
const maxLineBytes = 1 << 20

// produceLines is kafka-console-producer. Unlike that tool, it fails if a record is refused.
func produceLines(c *cli.Context, a arguments) error {
	separator, err := keySeparator(a)
	if err = errors.Join(err, a.require("topic"), checkInlineProperties(a, "acks")); err != nil {
		return err
	}
	s, err := connect(c, a)
	if err != nil {
		return err
	}
	defer s.Close()
	client, err := kgo.NewClient(append(s.Options, kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(maxLineBytes), kgo.RecordDeliveryTimeout(2*time.Minute))...)
	if err != nil {
		return err
	}
	defer client.Close()
	var sent kgo.FirstErrPromise
	lines := bufio.NewScanner(c.App.Reader)
	lines.Buffer(nil, maxLineBytes)
	isTyped := terminal.Is(c.App.Reader) && terminal.Is(c.App.Writer)
	readLine := func() bool {
		if isTyped {
			fmt.Fprint(c.App.Writer, ">")
		}
		return lines.Scan()
	}
	number := 1
	for ; readLine(); number++ {
		record := &kgo.Record{Topic: a.value("topic"), Value: []byte(lines.Text())}
		if separator != nil {
			var hasKey bool
			if record.Key, record.Value, hasKey = bytes.Cut(record.Value, separator); !hasKey {
				return errors.Join(sent.Err(), fmt.Errorf("line %d lacks the key separator %q; only the lines before it were sent", number, separator))
			}
		}
		client.Produce(c.Context, record, sent.Promise())
		// A user ends with Ctrl-C, and would never see an error that waits for the end of the input.
		if isTyped && sent.Err() != nil {
			break
		}
	}
	if err := lines.Err(); err != nil {
		return errors.Join(sent.Err(), fmt.Errorf("read line %d, which may have 1 MiB: %w; only the lines before it were sent", number, err))
	}
	return sent.Err()
}

// keySeparator returns the text between the key and the value of a line; nil: lines have no keys.
func keySeparator(a arguments) ([]byte, error) {
	hasKeys, separator := false, "\t"
	for _, pair := range a.flags["property"] {
		switch name, value, _ := strings.Cut(pair, "="); name {
		case "parse.key":
			hasKeys = isTrue(value)
		case "key.separator":
			separator = value
		default:
			return nil, fmt.Errorf("%w the property %q", errUnsupported, name)
		}
	}
	if !hasKeys {
		return nil, nil
	}
	return []byte(separator), nil
}
