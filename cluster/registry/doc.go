// Package registry is the schema registry: Confluent's REST API, and the validation of records.
//
//	HTTP listener --+                     +- relay (calls) -+
//	Kafka client  --+-> Service.Do --+----+                 +-> routes -> coordinator/registry
//	mirror        --+                |    +- this broker ---+   (on the leader of the registry's topic)
//	                                 +-> the cache of ids
//	produce request --> Service.Validate -> its cache, which Service.Do fills
//
// A broker logs the caller in, and passes the request with the caller's name to the leader. That checks the
// rights, and runs the request in a transaction of its coordinator. A registration runs twice: first on a
// snapshot, which parses and checks outside of the writers' turn, and then in its turn, with the remembered results.
//
// What belongs to an id never changes, so every broker caches it. Which subjects have the id does change, and
// decides who may read it. A broker asks once a second whether any was removed, and uses its last answer while no leader responds.
//
// # What if
//
//   - there is no leader: a request waits for one up to five seconds. Cached ids are served;
//   - the leader fails during a change: the change is sent again, which finds it done or does it. A deletion is not
//     sent again, and its caller learns that the outcome is unknown;
//   - the topic does not exist: the registry is empty. The first change creates the topic;
//   - a mirror copies a registry: only that mirror adds to this one;
//   - a stored schema cannot be parsed, after an import: it is served, but no other can be checked against it, and no
//     record can be validated in full.
package registry
