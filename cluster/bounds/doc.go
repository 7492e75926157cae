// Package bounds limits the memory for what clients make a node keep. kinds.go has the table of kinds,
// decide.go the rules, and a [Ledger] applies them for one node.
//
// The ledger owns no entry, and removes none. The node measures what it has, whoever made it, and a
// handler asks the ledger only before a client's request adds an entry. So copies from a leader, what is
// loaded at a start or a failover, and changes of existing entries count, but cannot be refused.
//
// Above a bound lies a reserve. A client gets in there if it has lately asked for little, compared with
// what is still free. So a flood stops near the bound, and the other clients can still start.
//
// # What if
//
//   - the node restarts: it has forgotten the offender, which gets a seventeenth of the free reserve;
//   - a flood has a new client id or name each time: they count as one up to their first word with a
//     digit. If they differ before that, they get half of the reserve. The rest is for other addresses;
//   - the node has far more than its bound, as after a restart with less memory: all of it is loaded.
//     A kind that takes little still has room for modest clients.
//
// # Admission to the reserve
//
// The reserve is 1/8 of the limit. A client is admitted if its recent requests add up to less than
// 1/16 of the free reserve. A request counts half after ten minutes.
package bounds
