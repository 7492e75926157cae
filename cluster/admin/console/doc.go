// Package console is the web console. It is a client of any Kafka cluster, and has no rights of its own:
// each active session has a Kafka client with its user's login, and all that a page shows or does is a request
// of that client.
//
//	request -> guard (host, origin) -> session (cookie, or anonymous) -> page or change
//
// In a node, that client connects to each broker's internal listener, and names a client listener and the
// browser's address (cluster/node/console.go). The broker serves the connection as one of that listener, from
// that address, with its authentication, ACLs and quotas.
//
// Code names pages by paths from the root. Templates and redirects put the base of a session with a cookie
// before them: see cookie.go. Behind a proxy, the path of the public URL comes first: see publicurl.go.
// A request whose session is at another node goes there: see relay.go.
//
// A page is a list of parts, which load at the same time. A part that fails shows its error, and one that
// is slow is sent later in the same response. The script in web/ puts late parts in their places, and
// requests the page again every few seconds. Links and forms work without it.
//
// A change has two steps. The first checks the form and makes a plan, which the session keeps, and shows it
// with the command that does the same. The second carries out exactly that plan, once, unless what decides its
// effect has changed since: see recheck.go.
//
// Records are read in steps of about a second. Each step ends with a cursor, which has an offset for each
// partition. A search or a live tail is a series of such requests, so none outlives its page or its login.
//
// A page decodes a key or value to text by its schema or its format (decode.go, formats.go). Searches, columns
// and the form for editing work on that text. An edit encodes only what the user has changed (draft.go, edit.go).
//
// Schemas come from the cluster's registry, with the session's login, and no session gets what another one has
// read. A configured registry replaces that one, and has one login for all sessions: see registry.go.
// The console never writes with a shared login: see schemachanges.go.
//
// Kafka Connect has one login for all sessions too. The brokers say whether a user may describe or alter the cluster, and
// the console decides by that: see connect.go.
//
// # What if
//
//   - a broker does not answer: requests to single brokers end after brokerTimeout, and the part says
//     what is missing. Requests that any broker can answer avoid it for some seconds;
//   - a user is removed, or its password changes: the broker closes its connections. Each request begins
//     with a Kafka request, which then fails to log in, and ends the session;
//   - the OpenID provider of a session refuses to renew its token: the session ends. If the provider is
//     down, the session works until its token expires, and again when the provider is back. See signon.go;
//   - the node with a session dies or hangs: the other nodes lead its user to the login;
//   - too many pages or reads run: further ones wait for their turn, and then get status 503;
//   - code of a page panics: the part or request fails, and the node goes on.
package console
