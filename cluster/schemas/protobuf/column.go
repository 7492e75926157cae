package protobuf

import (
	"cmp"
	"errors"
	"fmt"

	"google.golang.org/protobuf/types/dynamicpb"
)

// CheckColumn implements [schema.Schema].
func (s *Schema) CheckColumn(messageName, field string, text []byte) error {
	d, err := s.findByName(messageName)
	if err != nil {
		return err
	}
	f := cmp.Or(d.Fields().ByJSONName(field), d.Fields().ByTextName(field))
	if f == nil {
		return nil
	}
	if string(text) == "null" && !f.HasPresence() && !f.IsList() && !f.IsMap() {
		return errors.New("the field is not optional, so readers would get 0 or false; --null-value '' allows that")
	}
	return s.readJSON(dynamicpb.NewMessage(d), fmt.Appendf(nil, "{%s:%s}", appendString(nil, field), text), 0)
}
