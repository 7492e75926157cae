topics:
  - name: "007"
    partitions: 1
    replicas: 1
  - name: letters
    partitions: 1
    replicas: 1
    settings:
      errors.deadletterqueue.group.enable: true
  - name: orders
    partitions: 3
    replicas: 1
    settings:
      cleanup.policy: compact,delete
      max.compaction.lag.ms: "9223372036854775807"
      min.cleanable.dirty.ratio: 0.0001
      retention.ms: 604800000
groups:
  - name: billing
    settings:
      consumer.session.timeout.ms: 50000
      share.auto.offset.reset: earliest
users:
  - name: alice
    mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]
  - name: bob
    mechanisms: [SCRAM-SHA-512]
    iterations: 8192
  - name: carol
    mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]
    iterations:
      SCRAM-SHA-256: 5000
      SCRAM-SHA-512: 4096
acls:
  - user: "*"
    deny: [write]
    topic: "*"
    host: 10.0.0.7
  - user: "CN=Zo\u200b,O=Example"
    allow: [read]
    group: star*
    literal: true
  - user: alice
    allow: [read, describe]
    topic: orders*
  - user: alice
    allow: [write]
    transactionalId: pay
  - user: alice
    allow: [create-tokens]
    tokensOf: User:bob
  - user: carol
    allow: [idempotent-write]
    cluster: true
  - principal: team:blue
    allow: [describe]
    delegationToken: "*"
quotas:
  - user: alice
    produce: 4.1MB
    requests: 12.5%
  - user: alice
    defaultClientId: true
    fetch: 1048576
  - defaultUser: true
    topicChanges: 2.5
  - clientId: app
    fetch: 20MB
  - address: 10.0.0.7
    connections: 10
