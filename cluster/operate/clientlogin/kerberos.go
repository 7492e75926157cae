package clientlogin

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	krb5client "github.com/jcmturner/gokrb5/v8/client"
	krb5config "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// kerberosLogin has what a login by Kerberos needs.
type kerberosLogin struct {
	configText string // of krb5.conf
	config     *krb5config.Config
	keys       *keytab.Keytab // nil if cache is set
	cache      *credentials.CCache
}

// portableTicket is a ticket-granting ticket in portable properties, as JSON. They do not have the file of
// the ticket cache, since its parser allocates as much memory as a length in the file asks for.
type portableTicket struct {
	Client     types.PrincipalName `json:"client"`
	Realm      string              `json:"realm"`
	KeyType    int32               `json:"keyType"`
	Key        []byte              `json:"key"`
	Ticket     []byte              `json:"ticket"`
	AuthTime   time.Time           `json:"authTime"`
	StartTime  time.Time           `json:"startTime"`
	EndTime    time.Time           `json:"endTime"`
	RenewUntil time.Time           `json:"renewUntil"`
}

// kerberosClient returns a client with the keytab or the ticket cache that the options of Java's
// Krb5LoginModule name, or with that in the properties if isPortable.
func kerberosClient(properties, login map[string]string, isPortable bool) (client *krb5client.Client, err error) {
	defer recoverFromParser(&err)
	var k kerberosLogin
	if isPortable {
		k, err = decodeKerberosLogin(properties)
	} else {
		k, err = readKerberosLogin(login)
	}
	if err != nil {
		return nil, err
	}
	if k.cache != nil {
		return krb5client.NewFromCCache(k.cache, k.config, krb5client.DisablePAFXFAST(true))
	}
	user, realm := k.principal(login)
	if user == "" {
		return nil, errors.New("principal is missing")
	}
	return krb5client.NewWithKeytab(user, realm, k.keys, k.config, krb5client.DisablePAFXFAST(true)), nil
}

// recoverFromParser turns a panic into an error. The library's parsers do not check all their indexes.
func recoverFromParser(err *error) {
	if recover() != nil {
		*err = errors.New("krb5.conf, the keytab or the ticket is corrupt")
	}
}

func (k kerberosLogin) principal(login map[string]string) (user, realm string) {
	user, realm, _ = strings.Cut(login["principal"], "@")
	return user, cmp.Or(realm, k.config.LibDefaults.DefaultRealm)
}

// readKerberosLogin reads the files that the options of the login module and the environment name.
func readKerberosLogin(login map[string]string) (k kerberosLogin, err error) {
	name := cmp.Or(os.Getenv("KRB5_CONFIG"), "/etc/krb5.conf")
	text, err := os.ReadFile(name)
	if k.configText = string(text); err == nil {
		k.config, err = krb5config.NewFromString(k.configText)
	}
	if err != nil {
		return k, fmt.Errorf("%s, the settings of Kerberos: %w", name, err)
	}
	is := func(option string) bool { return strings.EqualFold(login[option], "true") }
	if is("useTicketCache") && !is("useKeyTab") {
		name := cmp.Or(login["ticketCache"], strings.TrimPrefix(os.Getenv("KRB5CCNAME"), "FILE:"), fmt.Sprintf("/tmp/krb5cc_%d", os.Getuid()))
		if k.cache, err = credentials.LoadCCache(name); err != nil {
			return k, fmt.Errorf("ticket cache %s: %w; 'kinit' makes one", name, err)
		}
		return k, nil
	}
	if k.keys, err = keytab.Load(login["keyTab"]); err != nil {
		return k, fmt.Errorf("keyTab %s: %w", login["keyTab"], err)
	}
	return k, nil
}

// encodeKerberosLogin adds what readKerberosLogin reads to portable. It leaves out the keys of other
// principals, and all tickets but the ticket-granting one.
func encodeKerberosLogin(portable, login map[string]string) (notes []string, err error) {
	defer recoverFromParser(&err)
	k, err := readKerberosLogin(login)
	if err != nil {
		return nil, err
	}
	portable[kerberosConfigProperty] = withoutPaths(k.configText)
	if k.cache != nil {
		realm := k.cache.GetClientRealm()
		c, ok := k.cache.GetEntry(ticketService(realm))
		if !ok {
			return nil, errors.New("the ticket cache has no ticket-granting ticket; 'kinit' gets one")
		}
		text, err := json.Marshal(portableTicket{k.cache.GetClientPrincipalName(), realm, c.Key.KeyType, c.Key.KeyValue, c.Ticket, c.AuthTime, c.StartTime, c.EndTime, c.RenewTill})
		portable[ticketProperty] = string(text)
		return []string{"the ticket from the ticket cache expires on " + formatExpiry(c.EndTime) + ", and the login with it; a keytab does not expire"}, err
	}
	user, realm := k.principal(login)
	for i, entry := range slices.Backward(k.keys.Entries) {
		if entry.Principal.Realm != realm || strings.Join(entry.Principal.Components, "/") != user {
			k.keys.Entries = slices.Delete(k.keys.Entries, i, i+1)
		}
	}
	if len(k.keys.Entries) == 0 {
		return nil, fmt.Errorf("keyTab %s has no key of %s@%s", login["keyTab"], user, realm)
	}
	keys, err := k.keys.Marshal()
	portable[keytabProperty] = base64.StdEncoding.EncodeToString(keys)
	return nil, err
}

// decodeKerberosLogin is the reverse of encodeKerberosLogin. It does not pass on the errors of parsers,
// which quote their input.
func decodeKerberosLogin(portable map[string]string) (k kerberosLogin, err error) {
	if k.config, err = krb5config.NewFromString(portable[kerberosConfigProperty]); err != nil || portable[kerberosConfigProperty] == "" {
		return k, errors.New(kerberosConfigProperty + " is missing or corrupt: want the text of krb5.conf")
	}
	if text := portable[ticketProperty]; text != "" {
		var t portableTicket
		if json.Unmarshal([]byte(text), &t) != nil {
			return k, errors.New(ticketProperty + " is corrupt")
		}
		c := &credentials.Credential{
			Key: types.EncryptionKey{KeyType: t.KeyType, KeyValue: t.Key}, Ticket: t.Ticket,
			AuthTime: t.AuthTime, StartTime: t.StartTime, EndTime: t.EndTime, RenewTill: t.RenewUntil,
		}
		c.Server.Realm, c.Server.PrincipalName = t.Realm, ticketService(t.Realm)
		k.cache = &credentials.CCache{Credentials: []*credentials.Credential{c}}
		k.cache.DefaultPrincipal.Realm, k.cache.DefaultPrincipal.PrincipalName = t.Realm, t.Client
		return k, nil
	}
	k.keys = keytab.New()
	keys, err := base64.StdEncoding.DecodeString(portable[keytabProperty])
	if err != nil || k.keys.Unmarshal(keys) != nil {
		return k, errors.New(keytabProperty + " is missing or corrupt: want a keytab in base64")
	}
	return k, nil
}

// ticketService returns the principal for which a realm issues its ticket-granting tickets.
func ticketService(realm string) types.PrincipalName {
	return types.PrincipalName{NameType: nametype.KRB_NT_SRV_INST, NameString: []string{"krbtgt", realm}}
}

// withoutPaths returns the text of a krb5.conf without its comments, and without the lines that name
// files. The library uses none of those.
func withoutPaths(config string) string {
	var out strings.Builder
	for line := range strings.Lines(config) {
		if at := strings.IndexAny(line, "#;"); at >= 0 {
			line = line[:at]
		}
		if line = strings.TrimSpace(line); line != "" && !strings.ContainsAny(line, `/\`) {
			out.WriteString(line + "\n")
		}
	}
	return out.String()
}
