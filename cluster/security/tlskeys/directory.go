package tlskeys

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// The key store of a listener may be a directory in the form of a Kubernetes secret of the type
// kubernetes.io/tls, as cert-manager writes it.
const (
	directoryKey       = "tls.key"
	directoryChain     = "tls.crt"
	directoryAuthority = "ca.crt" // optional
)

func isDirectory(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// readKeyDirectory returns the key and the certificates in a directory as one store in PEM.
func readKeyDirectory(dir string) storeFile {
	key, chain := readRegularFile(filepath.Join(dir, directoryKey)), readRegularFile(filepath.Join(dir, directoryChain))
	for _, f := range []storeFile{key, chain} {
		if f.err != nil {
			return storeFile{err: fmt.Errorf("%s is a directory, so it must have the files %s and %s: %w", dir, directoryKey, directoryChain, f.err)}
		}
	}
	return storeFile{data: slices.Concat(key.data, []byte("\n"), chain.data), mode: key.mode}
}

// DirectoryAuthority returns the certificates in ca.crt, in PEM, if a key store is a directory with
// such a file. Otherwise it returns nil.
func DirectoryAuthority(keyStore string) ([]byte, error) {
	name := filepath.Join(keyStore, directoryAuthority)
	if info, err := os.Stat(name); !isDirectory(keyStore) || os.IsNotExist(err) || err == nil && info.Size() == 0 {
		return nil, nil
	}
	return TrustedPEM(Settings{"ssl.truststore.location": name})
}
