package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// A mirror notes each ACL and quota that it has created. It removes or changes only those.

var copiedKey = annotation.Copied.Key

func accessNote(mirror, kind string, entry any) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceMirroredAccess, Name: mirror + "/" + kind + "/" + toJSON(entry)}
}

func markCopied(m *metadata.Image, note metadata.Resource) []metadata.Record {
	return setValues(m, note, map[string]string{copiedKey: "true"})
}

// copiedEntries returns the ACLs or quotas that a mirror has created, with their notes.
func copiedEntries[T comparable](m *metadata.Image, mirror, kind string) map[T]metadata.Resource {
	entries := map[T]metadata.Resource{}
	for _, name := range m.ConfigResources(metadata.ResourceMirroredAccess) {
		var entry T
		if text, ok := strings.CutPrefix(name, mirror+"/"+kind+"/"); ok && json.Unmarshal([]byte(text), &entry) == nil {
			entries[entry] = metadata.Resource{Type: metadata.ResourceMirroredAccess, Name: name}
		}
	}
	return entries
}

// acls returns the ACLs of the source. The error is kerr.SecurityDisabled if it enforces none.
func (s *source) acls(ctx context.Context) (list []metadata.ACL, err error) {
	request := &kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
	response, err := request.RequestWith(ctx, s.client)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return nil, sourceError("list the ACLs", err)
	}
	for _, r := range response.Resources {
		for _, a := range r.ACLs {
			list = append(list, metadata.ACL{
				ResourceType: int8(r.ResourceType), ResourceName: r.ResourceName, PatternType: int8(r.ResourcePatternType),
				Principal: a.Principal, Host: a.Host, Operation: int8(a.Operation), Permission: int8(a.PermissionType),
			})
		}
	}
	return list, nil
}

// quotaName names one quota.
type quotaName struct {
	Entity metadata.QuotaEntity `json:"entity"`
	Key    string               `json:"key"`
}

// aclsPerPlan is below the number of ACLs that control.CreateACLs accepts.
const aclsPerPlan = 5000

// planACLs plans that this cluster has the ACLs of the source, except where that concerns topics that are writable here.
func planACLs(m *metadata.Image, mirror string, theirs []metadata.ACL) (records []metadata.Record, omitted []mirrors.Omitted) {
	stale, moved := copiedEntries[metadata.ACL](m, mirror, "acl"), newACLScope(m, slices.DeleteFunc(topicsOf(m, mirror), func(t topic) bool { return !t.isWritable() }))
	// isFollowed reports whether the source's change of an ACL is made here.
	isFollowed := func(a metadata.ACL, isAdded bool) bool {
		concern := moved.concernOf(a)
		if concern == ofSharedPattern || concern == ofPrincipal && isAdded == (a.Permission == auth.PermissionDeny) {
			change := map[bool]string{true: "added", false: "removed"}[isAdded]
			omitted = append(omitted, mirrors.Omitted{Kind: "acl", Name: aclName(a), Reason: fmt.Sprintf("the source has %s %s, which also concerns topics that are writable here; if you want that, do it here too", change, aclRight(a))})
			return false
		}
		return concern != ofTopic
	}
	theirs = slices.DeleteFunc(slices.Clone(theirs), func(a metadata.ACL) bool {
		delete(stale, a)
		return m.HasACL(a) || !isFollowed(a, true)
	})
	for list := range slices.Chunk(theirs, aclsPerPlan) {
		created, refusals := control.CreateACLs(m, list)
		for _, r := range created {
			records = append(append(records, r), replaceValues(m, accessNote(mirror, "acl", r), map[string]string{copiedKey: "true"})...)
		}
		for i, a := range list {
			if refusals[i] != nil {
				omitted = append(omitted, mirrors.Omitted{Kind: "acl", Name: aclName(a), Reason: refusals[i].Message})
			}
		}
	}
	for a, note := range stale {
		switch removedAt, wasRemoved := removalTime(m, note); {
		case wasRemoved && time.Since(removedAt) < removalMemory:
		case wasRemoved || !m.HasACL(a):
			records = append(records, replaceValues(m, note, nil)...)
		case isFollowed(a, false):
			var values map[string]string
			if a.Permission == auth.PermissionAllow {
				values = map[string]string{removedKey: time.Now().UTC().Format(time.RFC3339)}
			}
			records = append(append(records, replaceValues(m, note, values)...), &metadata.RemoveACL{ACL: a})
		}
	}
	slices.SortFunc(omitted, func(a, b mirrors.Omitted) int { return cmp.Compare(a.Name+a.Reason, b.Name+b.Reason) })
	return records, omitted
}

// planQuotas plans that this cluster has the quotas of the source, except where it has its own.
func planQuotas(m *metadata.Image, mirror string, theirs []access.Quotas) (records []metadata.Record, omitted []mirrors.Omitted) {
	stale := copiedEntries[quotaName](m, mirror, "quota")
	valueOf := func(q quotaName) (float64, bool) {
		if all := m.QuotasOf(q.Entity); all != nil {
			return all.Value(q.Key)
		}
		return 0, false
	}
	for _, q := range theirs {
		var parts []control.QuotaPart
		var entity metadata.QuotaEntity
		for kind, name := range q.Entity {
			parts = append(parts, control.QuotaPart{Type: kind, Name: name})
			if p := entity.PartOf(kind); p != nil {
				if p.Set, p.Default = true, name == nil; name != nil {
					p.Name = *name
				}
			}
		}
		for _, key := range slices.Sorted(maps.Keys(q.Values)) {
			name := quotaName{entity, key}
			_, isCopied := stale[name]
			delete(stale, name)
			value, exists := valueOf(name)
			if exists && value == q.Values[key] {
				continue
			}
			planned, results := control.AlterQuotas(m, []control.QuotaChange{{Entity: parts, Ops: []control.QuotaOp{{Key: key, Value: q.Values[key]}}}})
			switch omission := (mirrors.Omitted{Kind: "quota", Name: fmt.Sprint(q.Entity, " ", key)}); {
			case results[0].Refusal != nil:
				omission.Reason = results[0].Refusal.Message
				omitted = append(omitted, omission)
			case exists && !isCopied:
				omission.Reason = "this cluster has a value of its own"
				omitted = append(omitted, omission)
			default:
				records = append(append(records, planned...), markCopied(m, accessNote(mirror, "quota", name))...)
			}
		}
	}
	for name, note := range stale {
		records = append(records, replaceValues(m, note, nil)...)
		if _, exists := valueOf(name); exists {
			records = append(records, &metadata.QuotaRecord{Entity: name.Entity, Key: name.Key, Remove: true})
		}
	}
	return records, omitted
}

var noACLs = mirrors.Omitted{Kind: "acl", Reason: "the source enforces no ACLs"}

// followAccess copies the ACLs and quotas, if the mirror is to. What the source does not list stays as it is.
func (w *reconciler) followAccess(ctx context.Context, d *definition, src *source) (f finding, err error) {
	if f.pause = 5 * time.Second; !d.ACLs && !d.Quotas {
		return f, nil
	}
	if _, err := src.topics(ctx, []string{}); err != nil { // it is still the same cluster
		return f, err
	}
	var acls []metadata.ACL
	var quotas []access.Quotas
	aclErr, quotaErr := errors.ErrUnsupported, errors.ErrUnsupported
	if d.ACLs {
		if acls, aclErr = src.acls(ctx); errors.Is(aclErr, kerr.SecurityDisabled) {
			f.notCarried = append(f.notCarried, noACLs)
		} else {
			err = aclErr
		}
	}
	if d.Quotas {
		if quotas, quotaErr = access.ListQuotas(ctx, src.cluster); err == nil {
			err = sourceError("quotas", quotaErr)
		}
	}
	f.pause += time.Duration(len(acls)+len(quotas)) * 2 * time.Millisecond
	var omittedACLs, omittedQuotas []mirrors.Omitted
	changeErr := w.change(ctx, d, func(m *metadata.Image) []metadata.Record {
		var aclRecords, quotaRecords []metadata.Record
		if aclErr == nil {
			aclRecords, omittedACLs = planACLs(m, w.name, acls)
		}
		if quotaErr == nil {
			quotaRecords, omittedQuotas = planQuotas(m, w.name, quotas)
		}
		return append(aclRecords, quotaRecords...)
	})
	if f.notCarried = slices.Concat(f.notCarried, omittedACLs, omittedQuotas); err == nil {
		err = changeErr
	}
	return f, err
}
