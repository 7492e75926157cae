package datadir

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// Token is all that a new node needs to join a cluster.
type Token struct {
	Cluster string   `json:"cluster"`
	Seeds   []string `json:"seeds"`
	Secret  []byte   `json:"secret,omitempty"`
	// Authority has the certificate and the key of the authority that signs the certificates of the
	// nodes, with which they prove their identity to clients; nil: the cluster was not founded as a
	// secure one.
	Authority []byte `json:"authority,omitempty"`
}

// tokenPrefix begins every token, and names its version.
const tokenPrefix = "kraftgo1."

// String returns the token as one word. It has the secret in it.
func (t Token) String() string {
	b, err := json.Marshal(t)
	if err != nil {
		panic("datadir: a token does not encode: " + err.Error())
	}
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(b)
}

// MakeToken reads the data directory of a member, and makes a new token from what it finds there.
// ([ReadTokenFile] reads a token that exists.) If seeds is empty, the seeds in the token are the
// gossip addresses of this node and of some nodes that it knows.
func MakeToken(dir string, seeds []string) (t Token, err error) {
	raw, err := readIdentity(dir)
	if err != nil {
		return t, err
	}
	id := &Identity{}
	if raw == nil {
		return t, fmt.Errorf("data directory %s holds no node; give the data directory of a node that belongs to the cluster", dir)
	}
	if err := json.Unmarshal(raw, id); err != nil {
		return t, fmt.Errorf("%s is corrupt: %w", filepath.Join(dir, identityName), err)
	}
	t = Token{Cluster: id.Cluster, Seeds: seeds}
	if len(seeds) == 0 {
		t.Seeds = knownSeeds(dir, id)
	}
	if len(t.Seeds) == 0 {
		return t, fmt.Errorf("the node in %s has no gossip address yet; start it once, or give --seed HOST:PORT", dir)
	}
	if t.Secret, err = KeptSecret(dir); err != nil {
		return t, err
	}
	t.Authority, err = Authority(dir)
	return t, err
}

// knownSeeds returns a few gossip addresses from the files of a data directory. The address of the
// directory's own node is the first.
func knownSeeds(dir string, id *Identity) []string {
	const maxSeeds = 5
	var out []string
	if a := id.Addresses["advertise-gossip"]; a != "" {
		out = append(out, a)
	} else if a := id.Addresses["gossip"]; a != "" {
		out = append(out, a)
	}
	for _, peer := range KnownPeers(dir) {
		if !slices.Contains(out, peer) && len(out) < maxSeeds {
			out = append(out, peer)
		}
	}
	return out
}

// KnownPeers returns the gossip addresses of the other nodes that the node of a data directory has
// last seen.
func KnownPeers(dir string) (addresses []string) {
	var peers []struct{ Address string }
	if b, err := os.ReadFile(filepath.Join(dir, "peers.json")); err == nil && json.Unmarshal(b, &peers) == nil {
		for _, p := range peers {
			addresses = append(addresses, p.Address)
		}
	}
	return addresses
}

// ReadTokenFile reads a token from a file, or a pipe.
func ReadTokenFile(name string) (Token, error) {
	info, err := os.Stat(name)
	if err != nil {
		return Token{}, fmt.Errorf("token file: %w", err)
	}
	if needsChmod(name, info) {
		return Token{}, fmt.Errorf("token file %s can be read by every user of this machine, and has the cluster's secret in it; run chmod o-rwx %s", name, name)
	}
	b, err := os.ReadFile(name)
	if err != nil {
		return Token{}, fmt.Errorf("token file: %w", err)
	}
	return ParseToken(string(b))
}

// ParseToken is the inverse of [Token.String].
func ParseToken(s string) (t Token, err error) {
	body, ok := strings.CutPrefix(strings.TrimSpace(textfile.Decode(s)), tokenPrefix)
	if !ok {
		return t, fmt.Errorf("this is no token: 'kraftgo cluster token' prints one, which begins with %s", tokenPrefix)
	}
	b, err := base64.RawURLEncoding.DecodeString(body)
	if err == nil {
		err = json.Unmarshal(b, &t)
	}
	if err != nil || t.Cluster == "" || len(t.Seeds) == 0 {
		return Token{}, errors.New("the token is corrupt: copy it whole, as 'kraftgo cluster token' printed it")
	}
	return t, nil
}
