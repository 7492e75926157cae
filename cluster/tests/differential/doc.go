// Package differential sends the same requests to a kraftgo node that were sent to Apache Kafka,
// and compares the responses.
//
// A case is a function that sends requests over one connection. Every response is decoded and
// written as text (the transcript). Values that differ from run to run, such as ids and times, are
// placeholders in it. Cases belong to groups, such as produce or topics. The transcripts of a group
// are in two files: testdata/GROUP.kafka has those of Kafka for all cases, so the test needs no
// JVM. testdata/GROUP.ours has those of kraftgo for the cases in which it differs from Kafka on
// purpose. The lists in differences_test.go name these cases.
//
//	go test ./cluster/tests/differential -record 127.0.0.1:29092 # rewrites GROUP.kafka, from a new Kafka broker
//	go test ./cluster/tests/differential                         # compares a kraftgo node with both files
//	go test ./cluster/tests/differential -accept                 # rewrites GROUP.ours
//
// TestAccess is about clients whose permissions are limited by ACLs. Kafka's transcripts for it are
// in testdata/access.kafka. They were recorded from a broker with the settings below. The broker
// itself logs in at the inter-broker listener as the user admin, which is a super user. Clients of
// the PLAINTEXT listener do not log in, so they are not super users:
//
//	listeners=PLAINTEXT://127.0.0.1:29092,CONTROLLER://127.0.0.1:29093,INTERNAL://127.0.0.1:29094
//	listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT
//	inter.broker.listener.name=INTERNAL
//	authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
//	super.users=User:admin
//
// Both SASL listeners also need the mechanism PLAIN with the user admin.
//
// The test has two connections to the PLAINTEXT listener, and both are User:ANONYMOUS. One comes
// from 127.0.0.1, and sends the requests of the cases. The other one comes from 127.0.0.2. It
// creates the topics, groups and ACLs that the cases need, and so needs ACLs itself. Log in as the
// user admin, and create ACLs that allow User:ANONYMOUS from 127.0.0.2 all operations on all
// topics, groups, transactional ids and users, and on the cluster. Then record the responses:
//
//	go test ./cluster/tests/differential -run TestAccess$ -record-access 127.0.0.1:29092
//
// TestTokens is about delegation tokens. Kafka's transcripts for it are in testdata/tokens.kafka.
// They were recorded from two brokers with the settings above. One of the two also has the setting
// delegation.token.secret.key. On the listener INTERNAL, both also need the mechanisms
// SCRAM-SHA-256 and SCRAM-SHA-512, and for PLAIN the users in tokenUsers, each with the password
// "secret":
//
//	go test ./cluster/tests/differential -run TestTokens$ -record-tokens 127.0.0.1:29094,127.0.0.1:29194
//
// TestShareGroups has scripts for share groups, which run concurrently. Kafka's transcripts are in
// testdata/share*.kafka, and the differences in sharedifferences_test.go. They were recorded from a
// new broker with the settings in shareSettings, and one replica for __share_group_state:
//
//	go test ./cluster/tests/differential -run TestShareGroups -record-shares 127.0.0.1:29092
//
// TestStreamsGroups has such scripts for streams groups. Kafka's transcripts are in
// testdata/streams*.kafka, and the differences in streamsdifferences_test.go. They were recorded
// from a new broker with the settings in streamsSettings:
//
//	go test ./cluster/tests/differential -run TestStreamsGroups -record-streams 127.0.0.1:29092
//
// TestTiering is about tiered storage. Kafka's transcripts are in testdata/tiering.kafka. They were recorded from a new
// broker that has the test fixtures of kafka-storage among its jars, and these settings:
//
//	remote.log.storage.system.enable=true
//	remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage
//	remote.log.metadata.manager.listener.name=PLAINTEXT
//	rlmm.config.remote.log.metadata.topic.replication.factor=1
//	rlmm.config.remote.log.metadata.topic.min.isr=1
//	remote.log.manager.task.interval.ms=300
//	log.retention.check.interval.ms=300
//	log.initial.task.delay.ms=100
//
//	go test ./cluster/tests/differential -run TestTiering -record-tiering 127.0.0.1:29092
//
// The cases of TestAccess send each request in the highest stable version that kraftgo serves. So do
// the scripts of TestShareGroups that are not about fetches and acknowledgements, and those of
// TestStreamsGroups that are not about members. All other cases run twice: once with these highest
// versions, and once with the lowest versions that Kafka serves.
//
// # What if
//
//   - a transcript differs from Kafka's, and no list in differences_test.go has the case: the test
//     fails, and shows the lines that differ;
//   - a list has the case: the transcript must be equal to the one in GROUP.ours, so that a listed
//     difference hides no other difference;
//   - a listed difference no longer exists: the test fails until it is removed from the list.
package differential
