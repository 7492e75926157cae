package control

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// DeniesUnknownGroups reports whether [config.UnknownGroupsDeny] is in force. At a lower level, a
// forwarded request could not say that the groups of its client are unknown.
func (s Settings) DeniesUnknownGroups(m *metadata.Image) bool {
	return m.Level() >= metadata.LevelOfUnknownGroups && s.Bool(m, config.UnknownGroupsDeny)
}
