package accesscmd

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/security/sso"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

const defaultScopes = "openid,offline_access"

// LoginCommand returns 'kraftgo login'.
func LoginCommand() *cli.Command {
	return &cli.Command{
		Name: "login", Usage: "log in at an OpenID provider, for the commands that use a profile", UsageText: "kraftgo login [PROFILE] [flags]",
		Description: cmdline.Example("  kraftgo profile set prod -b kafka-1:9092\n  kraftgo login prod --issuer https://login.example.com --client-id kraftgo\n  kraftgo topic list --profile prod") +
			"\n\nThe command prints a URL and a code, which you confirm in a browser on any machine. Commands renew the login by themselves.\n" +
			"Where the provider forbids that device flow, --browser prints a URL for a browser on this machine.\n" +
			"The flags are kept for the next login. Without PROFILE, it is that of KRAFTGO_PROFILE, or the default profile.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "issuer", Usage: "the `URL` of the provider, as in the claim iss of its tokens"},
			&cli.StringFlag{Name: "client-id", Usage: "the `ID` of a public client"},
			&cli.StringFlag{Name: "client-secret-file", Usage: "a `FILE` with the client's secret, if the provider gives one even to a public client, as Google does"},
			&cli.BoolFlag{Name: "browser", Usage: "log in through a browser on this machine, instead of the device flow"},
			&cli.StringFlag{Name: "redirect-url", Usage: "as --browser, which then comes back to this `URL`; one without a port gets a free port", DefaultText: sso.DefaultLoopbackURL},
			&cli.BoolFlag{Name: "id-token", Usage: "send the ID token to the brokers, if they have sasl.oauthbearer.id.token.enable=true"},
			&cli.StringFlag{Name: "scopes", Usage: "ask for these comma-separated `SCOPES`", DefaultText: defaultScopes},
			cmdline.RepeatedFlag("parameter", "a further parameter of the login, `NAME=VALUE`, such as audience=kafka"),
			&cli.BoolFlag{Name: "no-tls", Usage: "send the token to the brokers unencrypted (SASL_PLAINTEXT)"},
			connection.VerboseFlag(),
		},
		Action: exit.EndOnSignal(logIn),
	}
}

// LogoutCommand returns 'kraftgo logout'.
func LogoutCommand() *cli.Command {
	return &cli.Command{
		Name: "logout", Usage: "log out of the session that 'kraftgo login' started", UsageText: "kraftgo logout [PROFILE]",
		Description: cmdline.Example("  kraftgo logout prod") + "\n\nThe command removes the tokens from this machine, and revokes the refresh token at the provider.",
		Flags:       []cli.Flag{connection.VerboseFlag()},
		Action:      logOut,
	}
}

// loginProfile is the profile of 'kraftgo login' or 'kraftgo logout'.
type loginProfile struct {
	store       connection.ProfileStore
	name        string
	properties  map[string]string
	authorities []byte // that the profile trusts, in PEM
}

func readLoginProfile(c *cli.Context) (p loginProfile, err error) {
	if _, err := cmdline.ReadNames(c, "profile", 0, 1); err != nil {
		return p, err
	}
	if p.store, err = connection.OpenProfiles(environ.Of(c)); err != nil {
		return p, err
	}
	if p.name = cmp.Or(c.Args().First(), environ.Of(c).Variables.Get("KRAFTGO_PROFILE")); p.name == "" {
		if p.name, err = p.store.DefaultName(); err != nil {
			return p, err
		}
	}
	if p.name == "" {
		return p, fmt.Errorf("which profile? 'kraftgo profile set NAME -b HOST:PORT' makes one. Usage: %s", c.Command.UsageText)
	}
	if p.properties, err = p.store.Read(c, p.name); err != nil {
		return p, err
	}
	resolved, err := props.Read(c, p.store.File(p.name))
	if err == nil {
		p.authorities, err = tlskeys.TrustedPEM(resolved)
	}
	return p, err
}

// loginClient returns the client that the flags describe. What they leave out is as in the last login at the same provider.
func loginClient(c *cli.Context, file sso.File) (sso.Options, error) {
	last, err := file.Read()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return sso.Options{}, err
	}
	o := last.Client
	if issuer := c.String("issuer"); issuer != "" && issuer != o.Issuer {
		o = sso.Options{Issuer: issuer}
	}
	if o.ClientID = cmp.Or(c.String("client-id"), o.ClientID); o.Issuer == "" || o.ClientID == "" {
		return o, errors.New("where do you log in? The first login at an issuer needs --issuer URL and --client-id ID, which the operator of the cluster knows")
	}
	if c.IsSet("scopes") || o.Scopes == nil {
		o.Scopes = strings.Fields(strings.ReplaceAll(cmp.Or(c.String("scopes"), defaultScopes), ",", " "))
	}
	if given := cmdline.RepeatedValues(c, "parameter"); len(given) > 0 {
		o.Parameters = given
	}
	if c.IsSet("id-token") {
		o.UsesIDToken = c.Bool("id-token")
	}
	if o.ClientID != last.Client.ClientID {
		o.ClientSecret = ""
	}
	if name := c.String("client-secret-file"); name != "" {
		secret, err := os.ReadFile(name)
		if err != nil {
			return o, fmt.Errorf("--client-secret-file: %w", err)
		}
		o.ClientSecret = strings.TrimSpace(string(textfile.Decode(secret)))
	}
	o.RedirectURL, err = loginRedirectURL(c, o.RedirectURL)
	return o, err
}

// loginRedirectURL returns the address to which the browser comes back, or "" for the device flow.
func loginRedirectURL(c *cli.Context, last string) (string, error) {
	switch {
	case c.IsSet("browser") && !c.Bool("browser"):
		return "", nil
	case c.IsSet("redirect-url"):
		if _, err := sso.ParseLoopbackURL(c.String("redirect-url")); err != nil {
			return "", fmt.Errorf("--redirect-url: %w", err)
		}
		return c.String("redirect-url"), nil
	case c.Bool("browser"):
		return cmp.Or(last, sso.DefaultLoopbackURL), nil
	}
	return last, nil
}

// logInAtProvider asks the person to log in, and waits for that.
func logInAtProvider(c *cli.Context, client sso.Options) (tokens sso.Tokens, _ error) {
	provider, err := sso.New(client)
	if err != nil {
		return tokens, err
	}
	if client.RedirectURL != "" {
		tokens, err = sso.LogInBrowser(c.Context, client, func(page string) {
			fmt.Fprintf(c.App.ErrWriter, "Open %s in a browser on this machine\n", escape.Line(page))
		})
	} else {
		tokens, err = provider.LogInDevice(c.Context, func(page, code string) {
			fmt.Fprintf(c.App.ErrWriter, "Open %s in a browser, and confirm the code %s\n", escape.Line(page), escape.Line(code))
		})
	}
	if err != nil {
		return tokens, exit.Refuse("could not log in: %w", err)
	}
	return tokens, nil
}

func logIn(c *cli.Context) error {
	p, err := readLoginProfile(c)
	if err != nil {
		return err
	}
	file := p.store.LoginFile(p.name)
	properties, err := clientlogin.WithTokenFile(p.properties, file)
	if err != nil {
		return fmt.Errorf("profile %s: %w; make a profile for this one with 'kraftgo profile set NAME -b HOST:PORT'", p.name, err)
	}
	// A profile without a login may say PLAINTEXT only because nothing secret was sent so far.
	if c.Bool("no-tls") {
		properties["security.protocol"] = "SASL_PLAINTEXT"
	} else if c.IsSet("no-tls") || !strings.EqualFold(properties["security.protocol"], "SASL_PLAINTEXT") {
		properties["security.protocol"] = "SASL_SSL"
	}
	if err := checkProfile(c, p.name, properties); err != nil {
		return err
	}
	login := sso.Login{Profile: p.name}
	if login.Client, err = loginClient(c, file); err != nil {
		return err
	}
	login.Client.Authorities = p.authorities
	if login.Tokens, err = logInAtProvider(c, login.Client); err != nil {
		return err
	}
	if err := file.Write(c.Context, login); err != nil {
		return err
	}
	if err := p.store.Write(p.name, properties); err != nil {
		return err
	}
	if err := checkLoginAtCluster(c, p); errors.As(err, new(*tls.CertificateVerificationError)) {
		return exit.Refuse("the provider has logged you in, but %w. Set the profile from a file with security.protocol=SSL and the cluster's truststore, and log in again", err)
	} else if err != nil {
		return exit.Refuse("the provider has logged you in, but %w. A broker's log says why it refuses a token", err)
	}
	if login.Tokens.Refresh == "" {
		fmt.Fprintf(c.App.ErrWriter, "note: the provider has given no refresh token, so the login ends at %s. Many need the scope offline_access for one, and Google needs --parameter access_type=offline\n", login.Tokens.Expires.UTC().Format(time.RFC3339))
	}
	_, err = fmt.Fprintf(c.App.Writer, "profile %s is logged in as %s\n", p.name, escape.Line(cmp.Or(login.Tokens.Claim("preferred_username"), login.Tokens.Claim("sub"))))
	otherName := cmp.Or(login.Tokens.Claim("preferred_username"), login.Tokens.Claim("email"))
	if sub := login.Tokens.Claim("sub"); otherName != "" && otherName != sub {
		output.PrintNote(c, "note: ACLs know you as %s, unless the brokers have sasl.oauthbearer.sub.claim.name", escape.Name(sub))
	}
	return err
}

// checkLoginAtCluster connects as a command with the profile would.
func checkLoginAtCluster(c *cli.Context, p loginProfile) error {
	delete(c.App.Metadata, p.store.File(p.name)) // readPreparedFile has kept the profile as it was
	settings, err := connection.NewSettings(c, "", false, p.store.File(p.name))
	if err != nil {
		return err
	}
	s, err := connection.OpenWith(c.Context, settings, connection.ReachTimeout)
	if err == nil {
		s.Close()
	}
	return err
}

func logOut(c *cli.Context) error {
	p, err := readLoginProfile(c)
	if err != nil {
		return err
	}
	file := p.store.LoginFile(p.name)
	if _, err := file.Read(); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("profile %s has no login of 'kraftgo login'; 'kraftgo profile show %s' shows what it has", p.name, escape.Argument(p.name))
	}
	notRevoked, err := file.LogOut(c.Context, p.authorities)
	if err != nil {
		return err
	}
	if notRevoked != nil {
		return exit.Refuse("the tokens are removed from this machine, but could not be revoked: %w. End the session in your account at the provider", notRevoked)
	}
	_, err = fmt.Fprintf(c.App.Writer, "profile %s is logged out\n", p.name)
	return err
}
