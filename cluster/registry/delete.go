package registry

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

func (c *call) deleteSubject() (any, error) {
	if err := c.need(auth.Delete, topicOf(c.subject)); err != nil {
		return nil, err
	}
	isPermanent := c.flag("permanent")
	numbers, err := update(c, func(tx *store.Tx) (numbers []int32, _ error) {
		versions := tx.Versions(c.subject)
		switch isLive := len(live(versions)) > 0; {
		case len(versions) == 0:
			return nil, noSubject(c.subject)
		case isPermanent && isLive:
			return nil, failure(subjects.CodeSubjectNotDeleted, "Subject '%s' was not deleted first before being permanently deleted. Send the request without permanent=true first.", c.subject)
		case !isPermanent && !isLive:
			return nil, failure(subjects.CodeSubjectDeleted, "Subject '%s' was soft deleted. Set permanent=true to delete it permanently.", c.subject)
		case !isPermanent:
			versions = live(versions)
		}
		for _, v := range versions {
			numbers = append(numbers, v.Number)
		}
		return numbers, c.delete(tx, versions, isPermanent)
	})
	if err == nil {
		c.audit("subject deleted", "subject", c.subject, "permanent", isPermanent)
	}
	return numbers, err
}

func (c *call) deleteVersion() (any, error) {
	number, err := parseVersion(c.params[0])
	if err = cmp.Or(c.need(auth.Delete, topicOf(c.subject)), err); err != nil {
		return nil, err
	}
	isPermanent := c.flag("permanent")
	number, err = update(c, func(tx *store.Tx) (int32, error) {
		v, err := findVersion(tx, c.subject, number, true)
		switch {
		case err != nil:
			return 0, err
		case isPermanent && !v.IsDeleted:
			return 0, failure(subjects.CodeVersionNotDeleted, "Subject '%s' Version %d was not deleted first before being permanently deleted. Send the request without permanent=true first.", c.subject, v.Number)
		case !isPermanent && v.IsDeleted:
			return 0, failure(subjects.CodeVersionDeleted, "Subject '%s' Version %d was soft deleted. Set permanent=true to delete it permanently.", c.subject, v.Number)
		}
		return v.Number, c.delete(tx, []store.Version{v}, isPermanent)
	})
	if err == nil {
		c.audit("version deleted", "subject", c.subject, "version", number, "permanent", isPermanent)
	}
	return number, err
}

// delete deletes versions of the subject. A version stays while a live one refers to it. It is not deleted permanently
// while a softly deleted one does, whose id must stay usable.
func (c *call) delete(tx *store.Tx, versions []store.Version, isPermanent bool) error {
	if err := c.needChange(); err != nil {
		return err
	}
	// While a mirror copies the registry, an operator can clear a conflict with its source.
	if c.s.opts.Mirror(c.s.opts.Image()) == "" || !c.allows(auth.Alter, auth.ClusterResource) {
		if err := c.checkMode(tx, c.subject, readWrite, importing); err != nil {
			return err
		}
	}
	for _, v := range versions {
		for id := range tx.Referrers(v.Subject, v.Number) {
			for use := range tx.Uses(id, "") {
				if (isPermanent || !use.IsDeleted) && !slices.Contains(versions, use) {
					referrer := fmt.Sprintf("schema %d", id)
					if c.reads(use.Subject) {
						referrer = fmt.Sprintf("version %d of subject '%s'", use.Number, use.Subject)
					}
					return failure(subjects.CodeReferenced, "One or more references exist to version %d of subject '%s': %s refers to it. Delete that first, in the same way.", v.Number, v.Subject, referrer)
				}
			}
		}
	}
	// The versions may refer to each other, so all hashes are taken before the first is removed.
	hashes := map[int32]string{}
	if isPermanent {
		for _, v := range versions {
			if s := tx.Schema(v.ID); s != nil {
				hashes[v.ID], _ = referencedSchemas(tx, &s.Content)
			}
		}
	}
	for _, v := range versions {
		if isPermanent {
			tx.RemoveVersion(v, hashes[v.ID])
		} else {
			v.IsDeleted = true
			tx.PutVersion(v)
		}
	}
	if len(tx.Versions(c.subject)) == 0 {
		tx.SetSetting(store.Config, c.subject, nil)
		tx.SetSetting(store.Mode, c.subject, nil)
	}
	return nil
}
