package annotation

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// JSON gives a kind a type that is stored as JSON. Unknown fields are ignored, since a later release
// may add some. If *T has a method IsWhole, that must confirm that no needed field is missing.
func JSON[T any](k *Kind) Note[T] {
	return New(k, func(_ Place, text string) (value T, _ error) {
		if err := json.Unmarshal([]byte(text), &value); err != nil {
			return value, err
		}
		checked, isChecked := any(&value).(interface{ IsWhole() bool })
		if text == "null" || isChecked && !checked.IsWhole() {
			return value, errors.New("a part of it is missing")
		}
		return value, nil
	})
}

func number[T ~int32](k *Kind) Note[T] {
	return New(k, func(_ Place, text string) (T, error) {
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return 0, fmt.Errorf("%.40q is no id", text)
		}
		return T(n), nil
	})
}

func topicID(k *Kind) Note[wire.TopicID] {
	return New(k, func(_ Place, text string) (wire.TopicID, error) { return wire.ParseUUID(text) })
}

func oneOf(k *Kind, words ...string) Note[string] {
	return New(k, func(_ Place, text string) (string, error) {
		if !slices.Contains(words, text) {
			return "", fmt.Errorf("%.40q is not %s", text, strings.Join(words, " or "))
		}
		return text, nil
	})
}

// parseKept checks the value of a broker setting. One that only a later release keeps is not used.
func parseKept(at Place, text string) (string, error) {
	name := strings.TrimPrefix(at.Key, metadata.KeptPrefix)
	if config.KeptByCluster[name] == nil {
		return text, nil
	}
	// The value comes from the start of a node, which accepts more forms than a client may set.
	return text, config.Lookup(config.Broker, name).CheckFileValue(text)
}
