// Package declare keeps the topics, group settings, users, ACLs, quotas and subjects of a cluster in
// YAML files. It is a client of any Kafka cluster. The commands 'kraftgo export' and 'kraftgo apply' call
// it, and the manual's page "apply" describes the files.
//
// [Client.Export] reads a [State] from a cluster, and [Load] reads one from files. [Client.Plan]
// compares a State with a cluster, and has the brokers validate the changes without making them.
// [Client.Apply] makes the changes of a plan that has no refusals.
//
// Plan also tries the passwords, and uses the rules of package auth to see whether the caller keeps its
// permissions. Apply sends the changes in batches.
//
// # What if
//
//   - a file has a mistake: Load returns [Problems], each with its line;
//   - a change would delete records: the plan has a refusal, unless [Options.Force] is set;
//   - a schema is not valid or not compatible, or the cluster has no schema registry: the plan has a refusal;
//   - a subject is pruned: it is deleted softly, so its records can still be decoded;
//   - a change would lock the caller out: the plan has a refusal, and no option overrides it;
//   - it is not known whether a user or an ACL may be pruned: it is kept, and the plan has a note;
//   - a password or a secret setting cannot be compared: it stays, and the plan has a note;
//   - a request fails during Apply: no further request is sent. Deletions come last, so nothing is
//     deleted before all else is in place. A new plan has the remaining changes;
//   - another client changes the cluster between Plan and Apply: Apply does not notice, since
//     Kafka's protocol has no conditional changes.
package declare
