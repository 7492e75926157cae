package tlskeys

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var writeSamples = flag.Bool("write-samples", false, "make the stores in testdata anew (needs keytool of Java 17 or later, and OpenSSL 3)")

// sampleSetup makes an authority and a certificate of a node, which the stores have in them.
const sampleSetup = `
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca.key -out ca.pem -days 36500 -subj '/O=Test/CN=CA'
openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout node.key -out node.csr -subj '/O=Test/CN=node'
openssl x509 -req -in node.csr -CA ca.pem -CAkey ca.key -days 36500 -out node.pem`

// Options of the commands below.
const (
	storePass = ` -storepass secret1 -noprompt`
	newPair   = ` -genkeypair -keyalg EC -groupname secp256r1 -validity 36500 -alias node -dname CN=node,O=Test`
	// signAndImport has the commands that Kafka's documentation gives for a new key. They also put
	// the authority's certificate into the store.
	signAndImport = `
keytool -certreq -alias node -keystore OUT -file own.csr` + storePass + `
openssl x509 -req -in own.csr -CA ca.pem -CAkey ca.key -days 36500 -out own.pem
keytool -importcert -alias CARoot -file ca.pem -keystore OUT` + storePass + `
keytool -importcert -alias node -file own.pem -keystore OUT` + storePass
)

// samples are stores that other programs wrote. If a store has a password, it is secret1.
var samples = []struct {
	file        string // in testdata/stores
	commands    string // which make the file; OUT stands for its name
	keys        int    // how many private keys the store has
	chain       int    // how many certificates the chain of each key has
	trusted     string // the names of the trusted certificates; "": not checked
	ownPassword bool   // the private key has a password of its own, secret2
}{
	{"openssl.pem", `openssl pkcs8 -topk8 -in node.key -passout pass:secret2 >OUT; cat node.pem ca.pem >>OUT`, 1, 1, "CN=node,O=Test CN=CA,O=Test", true},
	{"openssl-sha1.pem", `openssl pkcs8 -topk8 -v2 aes-128-cbc -v2prf hmacWithSHA1 -in node.key -passout pass:secret2 >OUT; cat ca.pem node.pem >>OUT`, 1, 1, "CN=CA,O=Test CN=node,O=Test", true},
	{"openssl-3des.pem", `openssl pkcs8 -topk8 -v2 des3 -in node.key -passout pass:secret2 >OUT; cat node.pem >>OUT`, 1, 1, "CN=node,O=Test", true},
	{"openssl-old.pem", `openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in node.key -passout pass:secret2 >OUT; cat node.pem >>OUT`, 1, 1, "CN=node,O=Test", true},
	{"openssl-ec.pem", `openssl ec -in node.key >OUT; cat node.pem >>OUT`, 1, 1, "CN=node,O=Test", false},
	{"openssl.p12", `openssl pkcs12 -export -inkey node.key -in node.pem -certfile ca.pem -passout pass:secret1 -out OUT`, 1, 1, "CN=node,O=Test", false},
	{"openssl-1.p12", `openssl pkcs12 -export -legacy -inkey node.key -in node.pem -certfile ca.pem -passout pass:secret1 -out OUT`, 1, 1, "CN=node,O=Test", false},
	{"openssl-trust.p12", `openssl pkcs12 -export -nokeys -in ca.pem -passout pass:secret1 -out OUT`, 0, 0, "CN=CA,O=Test", false},
	{"java.p12", `keytool` + newPair + ` -storetype PKCS12 -keystore OUT` + storePass + signAndImport, 1, 1, "CN=CA,O=Test CN=node,O=Test", false},
	{"java8.p12", `keytool -J-Dkeystore.pkcs12.legacy` + newPair + ` -storetype PKCS12 -keystore OUT` + storePass, 1, 1, "CN=node,O=Test", false},
	{"java-named.jks", `keytool` + newPair + ` -keystore OUT` + storePass, 1, 1, "CN=node,O=Test", false},
	{"java.jks", `keytool` + newPair + ` -storetype JKS -keystore OUT` + storePass + signAndImport, 1, 1, "CN=CA,O=Test CN=node,O=Test", false},
	{"java-keypass.jks", `keytool` + newPair + ` -storetype JKS -keypass secret2 -keystore OUT` + storePass, 1, 1, "CN=node,O=Test", true},
	{"java-two.jks", `keytool` + newPair + ` -storetype JKS -keystore OUT` + storePass + `
keytool -genkeypair -keyalg RSA -keysize 2048 -validity 36500 -alias rsa -dname CN=rsa -keystore OUT` + storePass, 2, 1, "", false},
	{"java-two.p12", `keytool` + newPair + ` -storetype PKCS12 -keystore OUT` + storePass + `
keytool -genkeypair -keyalg RSA -keysize 2048 -validity 36500 -alias rsa -dname CN=rsa -keystore OUT` + storePass, 2, 1, "", false},
	{"java-trust.p12", `keytool -importcert -alias ca -file ca.pem -storetype PKCS12 -keystore OUT` + storePass, 0, 0, "CN=CA,O=Test", false},
	{"java8-trust.p12", `keytool -J-Dkeystore.pkcs12.legacy -importcert -alias ca -file ca.pem -storetype PKCS12 -keystore OUT` + storePass, 0, 0, "CN=CA,O=Test", false},
	{"java-trust.jks", `keytool -importcert -alias ca -file ca.pem -storetype JKS -keystore OUT` + storePass, 0, 0, "CN=CA,O=Test", false},
}

// makeSamples makes testdata/stores anew.
func makeSamples(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	target, err := filepath.Abs("testdata/stores")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.RemoveAll(target), os.MkdirAll(target, 0o755)); err != nil {
		t.Fatal(err)
	}
	run := func(script string) {
		command := exec.Command("bash", "-euc", script)
		command.Dir = dir
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
	}
	run(sampleSetup)
	for _, s := range samples {
		run(strings.ReplaceAll(s.commands, "OUT", filepath.Join(target, s.file)))
	}
}

// readStore reads the stores that OpenSSL and Java's keytool write. It finds the same keys and
// trusted certificates in them as Java.
func TestStoresOfOtherPrograms(t *testing.T) {
	if *writeSamples {
		makeSamples(t)
	}
	for _, sample := range samples {
		data, err := os.ReadFile(filepath.Join("testdata/stores", sample.file))
		if err != nil {
			t.Fatal(err)
		}
		keyPassword := ""
		if sample.ownPassword {
			keyPassword = "secret2"
		}
		s, err := readStore(data, "secret1", keyPassword)
		if err != nil {
			t.Errorf("%s: could not read the store: %v", sample.file, err)
			continue
		}
		if len(s.keys) != sample.keys {
			t.Errorf("%s has %d keys, want %d", sample.file, len(s.keys), sample.keys)
		}
		for _, k := range s.keys {
			if pair, err := k.pair(); err != nil {
				t.Errorf("%s: could not use a key: %v", sample.file, err)
			} else if len(pair.Certificate) != sample.chain {
				t.Errorf("%s: %d certificates go with the key, want %d", sample.file, len(pair.Certificate), sample.chain)
			}
		}
		var trusted []string
		for _, c := range s.trustedCertificates() {
			trusted = append(trusted, DistinguishedName(c.RawSubject))
		}
		if got := strings.Join(trusted, " "); sample.trusted != "" && got != sample.trusted {
			t.Errorf("%s: got trusted certificates %q, want %q", sample.file, got, sample.trusted)
		}
		wrong, err := readStore(data, "wrong", "wrong")
		if err == nil && len(wrong.keys) > 0 {
			_, err = wrong.keys[0].pair()
		}
		if hasPassword := sample.file != "openssl-ec.pem"; hasPassword != (errors.Is(err, errPassword) || errors.Is(err, errKeyPassword)) {
			t.Errorf("%s with a wrong password: got error %v; should it be a password error: %t", sample.file, err, hasPassword)
		}
	}
}
