// Package fetch reads records with plain Fetch requests, without a consumer: a [ReplicaReader]
// reads one replica, and a [RecordReader] reads single records from the leaders.
package fetch
