package datadir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

// The files of a node in a secure cluster.
const (
	authorityName = "authority.pem"
	// NodeCertificateName is the name of the file with the certificate and key that the node shows
	// to clients.
	NodeCertificateName = "node.pem"
	// AdminPropertiesName is the name of the file with which the administrator logs in. Only the
	// node that founded the cluster has it, unless the nodes are given the password.
	AdminPropertiesName = "admin.properties"
)

// Authority returns the certificate and the key of the cluster's authority, in PEM. The authority
// issues the certificates that the nodes show to clients. The result is nil if the cluster was not
// founded as a secure one.
func Authority(dir string) ([]byte, error) {
	name := filepath.Join(dir, authorityName)
	b, err := readFile(name)
	if err != nil {
		return nil, fmt.Errorf("read the CA of the cluster: %w", err)
	}
	if info, err := os.Stat(name); err == nil && info.Mode().Perm()&0o007 != 0 {
		return nil, fmt.Errorf("%s can be read by every user of this machine, and has the key that issues the nodes' certificates; run chmod o-rwx %s", name, name)
	}
	return b, nil
}

// KeepAuthority writes the authority into the directory. If authority is nil, KeepAuthority instead
// removes an authority that an interrupted start has left there.
func (d *Dir) KeepAuthority(authority []byte) error {
	name := filepath.Join(d.Path, authorityName)
	if authority == nil {
		if err := os.Remove(name); err != nil && !os.IsNotExist(err) {
			return fmt.Errorf("remove the CA of an interrupted start: %w", err)
		}
		return nil
	}
	if err := vfs.WritePrivateFile(name, authority); err != nil {
		return fmt.Errorf("keep the CA of the cluster: %w", err)
	}
	return nil
}
