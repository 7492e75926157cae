package subjects

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file copies the configurations and the modes of subjects.

// judgedKeys are the keys of a configuration that kraftgo's registry either keeps or refuses.
var judgedKeys = []string{
	LevelKey, "compatibility", "normalize", "compatibilityGroup", "defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet",
	"alias", "validateFields",
}

// addConfig adds a configuration to the import if it differs. A key that the registry lacks is only
// reported: the records of a mirror need their schemas, whatever the checks of new ones are.
func (p *copier) addConfig(subject string, ours, theirs Config) {
	owner := "the registry"
	if subject != "" {
		owner = fmt.Sprintf("subject %q", subject)
	}
	for _, key := range theirs.OtherKeys() {
		isStrictPolicy := key == "compatibilityPolicy" && strings.EqualFold(string(theirs[key]), `"`+StrictPolicy+`"`)
		if !isStrictPolicy && !slices.Contains(judgedKeys, key) {
			p.leaveOut("%.100s=%.100s of %s, which kraftgo's registry does not have", key, theirs[key], owner)
			delete(theirs, key)
		}
	}
	if maps.EqualFunc(ours, theirs, func(a, b json.RawMessage) bool { return bytes.Equal(a, b) }) {
		return
	}
	if p.next.Configs == nil {
		p.next.Configs = map[string]Config{}
	}
	p.next.Configs[subject] = theirs
	for _, value := range theirs {
		p.bytes += len(value)
	}
}

func (p *copier) leaveOut(format string, args ...any) {
	p.report.LeftOut = append(p.report.LeftOut, fmt.Sprintf(format, args...))
}

// addOtherSettings adds the modes of subjects, and the configurations of those without versions. The
// mode of the whole registry is not copied, since operators freeze the source for a move.
func (p *copier) addOtherSettings(ctx context.Context) error {
	theirs, err := p.sourceSettings(ctx)
	if err != nil {
		return err
	}
	ours, err := get[Settings](ctx, p.to, "/kraftgo/settings")
	if isNoRoute(err) {
		if len(theirs.Modes) > 0 {
			p.leaveOut("the modes of subjects, which this cluster imports only after an upgrade")
		}
		theirs.Modes = nil
	} else if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(theirs.Configs)) {
		p.addConfig(name, ours.Configs[name], theirs.Configs[name])
		if err := p.sendIfFull(ctx); err != nil {
			return err
		}
	}
	return p.addModes(ctx, ours.Modes, theirs.Modes)
}

// addModes adds the modes that differ. theirs is nil if they are not known.
func (p *copier) addModes(ctx context.Context, ours, theirs map[string]string) error {
	for name := range ours {
		if theirs != nil && theirs[name] == "" && p.opts.DeletesOthers && p.isDone[name] {
			theirs[name] = ""
		}
	}
	for _, name := range slices.Sorted(maps.Keys(theirs)) {
		if theirs[name] == ours[name] {
			continue
		}
		if p.next.Modes == nil {
			p.next.Modes = map[string]string{}
		}
		p.next.Modes[name] = theirs[name]
		if err := p.sendIfFull(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (p *copier) sendIfFull(ctx context.Context) error {
	if len(p.next.Configs)+len(p.next.Modes) < importVersions && p.bytes < importBytes {
		return nil
	}
	return p.send(ctx)
}

// sourceSettings has no configurations for another registry than kraftgo's, whose API cannot list them.
func (p *copier) sourceSettings(ctx context.Context) (Settings, error) {
	settings, err := get[Settings](ctx, p.from, "/kraftgo/settings")
	if err == nil && settings.Modes != nil {
		return settings, nil
	}
	// Other registries and their proxies answer an unknown path in many ways, so only kraftgo's own
	// passing failures count.
	if slices.Contains([]int{CodeTimeout, CodeForwardingFailed, CodeNoLeader}, Code(err)) {
		return settings, err
	}
	modes, err := p.foreignModes(ctx)
	switch {
	case isNoRoute(err): // it has no modes
	case isRefusal(err):
		p.leaveOut("the modes of subjects, which the source does not show: %v", err)
	case err != nil:
		return settings, err
	}
	return Settings{Modes: modes}, nil
}

// isRefusal reports whether a server has answered with an error.
func isRefusal(err error) bool {
	_, hasStatus := errors.AsType[*statusError](err)
	return hasStatus || Code(err) != 0
}

// foreignModes asks for the mode of each subject.
func (p *copier) foreignModes(ctx context.Context) (map[string]string, error) {
	// Some registries answer with the global mode for a subject that has none.
	inherited, err := p.from.OwnMode(ctx, "")
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(p.isDone))
	answers, err := inParallel(ctx, names, p.from.OwnMode)
	if err != nil {
		return nil, err
	}
	if slices.Contains(answers, "") {
		inherited = "" // this one does not
	}
	modes := map[string]string{}
	for i, mode := range answers {
		if mode != inherited {
			modes[names[i]] = mode
		}
	}
	return modes, nil
}
