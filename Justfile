# kraftgo: recipes are conveniences; each does what the README's commands do, or more of it. They need just 1.27 or later.

[private]
default:
    @just --list --unsorted

# a broker in a temporary directory
dev *ARGS:
    go run ./cmd/kraftgo dev {{ARGS}}

# build the static binary into bin/ (go.mod says what the tag leaves out)
build:
    CGO_ENABLED=0 go build -trimpath -tags urfave_cli_no_docs -ldflags="-s -w" -o bin/kraftgo ./cmd/kraftgo

# the tests of the first tier
test *ARGS:
    go test -vet=off {{ARGS}} ./...

# formatting, vet, staticcheck, the rules for the source tree
check:
    .ci/run tree
    go test ./cmd/tidy

# the concurrent packages under the race detector
race:
    .ci/run race
    .ci/verify race

# what must pass before a change lands, or some of its steps; 'just ci --list' names them
ci *STEPS:
    .ci/run {{STEPS}}

# the slower checks that CI leaves out, or some of them; 'just verify --list' names them
verify *STEPS:
    .ci/verify {{STEPS}}

# the search for new faults, or some of its steps; 'just soak --list' names them
soak *STEPS:
    .ci/soak {{STEPS}}

# real nodes and clients with every feature, on networks and disks that fail, in simulated time: SEEDS runs
sim-nodes SEEDS="1000" FIRST="0":
    GOGC=400 SIM_DATA_SEEDS={{SEEDS}} SIM_FIRST={{FIRST}} .ci/gotest -tags synctests ./cluster/tests/simnodes -run SimulatedClusters -v -timeout 4h

# every fuzz target for a time
fuzz TIME="60s":
    .ci/fuzz {{TIME}}

# kraftgo beside Apache Kafka in one run (needs Java and Maven)
bench *ARGS: build
    go run ./cmd/bench compare -kraftgo bin/kraftgo {{ARGS}}

# programs for all systems, Debian packages, and the files for containers and Kubernetes, in dist/
release *ARGS:
    go run ./cmd/release {{ARGS}} dist

# the models of storage, groups, metadata and replication, with many more random runs than `test`
[group('simulations and models')]
model CHECKS="5000":
    .ci/gotest ./storage ./coordinator/groups/classic ./metadata ./replication -timeout 60m -rapid.checks={{CHECKS}}

# every state that three brokers, the copies of a compacted log, and the coordinator of transactions, can come into within bounds. RUN is the name of one run of the explorer, or full for all runs
[group('simulations and models')]
explore RUN="full":
    KRAFTGO_EXPLORE={{RUN}} .ci/gotest -tags explore ./replication ./storage/logcopy ./coordinator/transactions/txn -run Explore -v -timeout 60m

# whole clusters in one goroutine, under faults, replayable to the byte: SEEDS runs
[group('simulations and models')]
sim SEEDS="5000" FIRST="0":
    SIM_SEEDS={{SEEDS}} SIM_FIRST={{FIRST}} .ci/gotest ./cluster/tests/sim -run 'TestSimulate$' -v -timeout 60m

# the trace of one seed of `sim`
[group('simulations and models')]
sim-seed N:
    SIM_SEED={{N}} go test ./cluster/tests/sim -run 'TestSimulateOne$' -v

# one seed of `sim` twice: the traces must be the same to the byte
[group('simulations and models')]
sim-twice N:
    SIM_SEED={{N}} go test ./cluster/tests/sim -run 'TestSimulateTwice$' -v

# the metadata plane (raft, feed, gossip, heartbeats, fencing) of whole clusters under random faults, in simulated time: SEEDS runs
[group('simulations and models')]
sim-metadata SEEDS="2000" FIRST="0":
    GOGC=400 SIM_SEEDS={{SEEDS}} SIM_FIRST={{FIRST}} .ci/gotest ./cluster/tests/simnodes -run SimulatedMetadata -v -timeout 60m

# clusters with a backup that start from old copies, lose their only replicas and recover their quorum: SEEDS runs
[group('simulations and models')]
sim-histories SEEDS="300" FIRST="0":
    GOGC=400 SIM_HISTORY_SEEDS={{SEEDS}} SIM_FIRST={{FIRST}} .ci/gotest -tags synctests ./cluster/tests/simnodes -run SimulatedHistories -v -timeout 4h

# ordered queues with few workers on many partitions, through deployments and crashes, with checks of order and progress: SEEDS runs
[group('simulations and models')]
sim-deployments SEEDS="100" FIRST="0":
    GOGC=400 SIM_DEPLOYMENT_SEEDS={{SEEDS}} SIM_FIRST={{FIRST}} .ci/gotest -tags synctests ./cluster/tests/simnodes -run SimulatedDeployments -v -timeout 4h

# one seed of `sim-nodes` TIMES times, with the whole logs of the nodes if it fails (a seed fixes the faults, not the order of goroutines)
[group('simulations and models')]
sim-nodes-seed N TIMES="10":
    GOGC=400 SIM_DATA_SEEDS=1 SIM_FIRST={{N}} SIM_LOG_LINES=100000 go test -tags synctests ./cluster/tests/simnodes -count {{TIMES}} -run SimulatedClusters -failfast

# known mistakes: the simulations or the explorer must find each; prints the rule that each broke
[group('simulations and models')]
mutants *NUMBERS:
    .ci/mutants {{NUMBERS}}

# `sim-nodes` with a known mistake (M1, M7, or M31 to M35) in the code, until a seed finds it: for M7, after a thousand seeds or so
[group('simulations and models')]
mutant-nodes M="7" SEEDS="8000":
    ! GOGC=400 MUTANT={{M}} SIM_DATA_SEEDS={{SEEDS}} go test -tags synctests,mutant ./cluster/tests/simnodes -count 1 -run SimulatedClusters -failfast -timeout 60m

# three real brokers with a disk and a network each, under every fault there is, with the workload and the checks of `sim-nodes` (as root; needs iptables and ping). CHAOS_SECURE=1: over SASL_SSL
[group('faults on real nodes')]
chaos SECONDS="1200":
    CHAOS_SECONDS={{SECONDS}} .ci/gotest ./cluster/tests/e2e -run 'TestChaos$|TestRouter' -v -timeout 180m

# the metadata of real nodes under faults, a long partition of the network, and disturbances that must cause no failover (as root)
[group('faults on real nodes')]
chaos-metadata SECONDS="600":
    METADATA_CHAOS_SECONDS={{SECONDS}} LONG_PARTITION_SECONDS={{SECONDS}} DISTURBANCE_SECONDS={{SECONDS}} .ci/gotest ./cluster/tests/e2e -run 'TestMetadataChaos|TestLongPartition|TestDisturbances' -v -timeout 180m

# 20 share consumers that accept, release, reject and die, under the faults of `chaos` (as root; needs iptables and ping)
[group('faults on real nodes')]
chaos-shares SECONDS="600":
    SHARE_CHAOS_SECONDS={{SECONDS}} .ci/gotest ./cluster/tests/e2e -run TestShareChaos -v -timeout 180m

# ordered queues with Java, librdkafka and franz-go, under kills, restarts and cut connections (as root; needs iptables and ping)
[group('faults on real nodes')]
chaos-ordered SECONDS="300":
    cluster/tests/e2e/clients/install java44 librdkafka
    ORDERED_CHAOS_SECONDS={{SECONDS}} .ci/gotest ./cluster/tests/e2e -run TestOrderedChaos -v -timeout 180m

# Kafka Streams counts while nodes and the server of the backup (seaweedfs, garage or azurite) fail for SECONDS; then the cluster is deleted and restored (needs Java, Maven and micromamba)
[group('faults on real nodes')]
chaos-backup SECONDS="600" SERVER="seaweedfs":
    cluster/tests/e2e/clients/install connect {{SERVER}}
    BACKUP_SECONDS={{SECONDS}} KRAFTGO_CLIENTS=connect,{{SERVER}} .ci/gotest ./cluster/tests/e2e -run 'TestBackup(Chaos|StoreOnS3Servers)/{{SERVER}}' -v -timeout 180m

# three real brokers with a round trip of MS between them: no election under load, and the latency and pauses of a producer (as root)
[group('faults on real nodes')]
distance SECONDS="600" MS="70":
    DISTANCE_SECONDS={{SECONDS}} DISTANCE_MS={{MS}} .ci/gotest ./cluster/tests/e2e -run TestDistantNodes -v -timeout 180m

# a secure cluster with every feature in use is upgraded from the last release, meets one lasting fault after the other, and is restored (as root on amd64; needs Java, Maven and micromamba)
[group('faults on real nodes')]
left-alone MINUTES="90":
    cluster/tests/e2e/clients/install streams44 seaweedfs
    ALONE_MINUTES={{MINUTES}} KRAFTGO_CLIENTS=streams44,seaweedfs .ci/gotest ./cluster/tests/e2e -run TestLeftAlone -v -timeout $(({{MINUTES}} + 60))m

# GB are written to three nodes with disks of 1 GB and read back by three clients, while nodes are killed (needs root, Java, Maven and Python)
[group('faults on real nodes')]
tiering GB="5":
    cluster/tests/e2e/clients/install tools librdkafka
    TIERING_GB={{GB}} KRAFTGO_CLIENTS=tools,librdkafka .ci/gotest ./cluster/tests/e2e -run TestTieringOnSmallDisks -v -timeout 60m

# damaged logs on one of three nodes, and the death of another
[group('faults on real nodes')]
suspects CASES="100":
    SUSPECT_CASES={{CASES}} SUSPECT_SEED=${SUSPECT_SEED:-$(date +%s)} .ci/gotest ./cluster/tests/e2e -run TestSuspectLogs -v -timeout 60m

# bits flipped in the logs of three nodes under load, and in every kind of file of one node, which must be found and repaired
[group('faults on real nodes')]
flips COUNT="200":
    SCRUB_FLIPS={{COUNT}} FILE_FLIPS=$(({{COUNT}} / 10)) SCRUB_SEED=${SCRUB_SEED:-$(date +%s)} .ci/gotest ./cluster/tests/failures -run FlippedBit -v -timeout 60m

# one of four nodes is taken out under load, or killed and replaced, with MB megabytes of records
[group('faults on real nodes')]
decommission MB="2048":
    DECOMMISSION_MB={{MB}} BEFORE_SECONDS=20 .ci/gotest ./cluster/tests/e2e -run 'TestDecommissionUnderLoad|TestReplicasOfAKilledBrokerAreRecreated' -v -timeout 60m

# install what the clients of other languages need, and run all of them against a real process
[group('clients and other counterparts')]
clients:
    cluster/tests/e2e/clients/install
    .ci/gotest ./cluster/tests/e2e -run 'Client|SpreadAsEvenly|ApplyToKafka|ConsoleWithConnect|Serializers|RealInput|OffsetsAreCompacted' -skip TheirDefaults -v -timeout 60m

# five versions of librdkafka and three of Java with their defaults, without and with client.metrics.enable (needs Java, Maven and Python)
[group('clients and other counterparts')]
client-defaults SECONDS="120":
    cluster/tests/e2e/clients/install librdkafka23 librdkafka250 librdkafka28 librdkafka2101 librdkafka java37 java390 java44
    DEFAULTS_SECONDS={{SECONDS}} .ci/gotest ./cluster/tests/e2e -run ClientsWithTheirDefaults -v -timeout 60m

# groups of three clients with both protocols, at round trips of up to 600 ms (needs Java, Maven and Python)
[group('clients and other counterparts')]
distant-clients SECONDS="120":
    cluster/tests/e2e/clients/install java44 librdkafka
    for client in java44 librdkafka kgo; do DISTANT_SECONDS={{SECONDS}} .ci/gotest ./cluster/tests/e2e -run "DistantGroups/$client//ms" -v -timeout 60m || exit; done

# Kafka's programs, Streams, Connect and Flink copy records exactly once, with SECONDS of faults each. TXN_KAFKA=1: on Apache Kafka (needs Java, Maven and Python; as root also power and networks fail)
[group('clients and other counterparts')]
transactions SECONDS="300":
    cluster/tests/e2e/clients/install tools connect flink java28 java44 librdkafka
    TXN_SECONDS={{SECONDS}} .ci/gotest ./cluster/tests/e2e -run TestTransaction -v -timeout 180m

# Streams and Connect restore their state from topics that were compacted while brokers restarted (needs Java and Maven)
[group('clients and other counterparts')]
compacted SECONDS="60":
    cluster/tests/e2e/clients/install connect
    COMPACTED_SECONDS={{SECONDS}} .ci/gotest ./cluster/tests/e2e -run CompactedTopics -v -timeout 60m

# Kafka Streams in a streams group, and Kafka's tools; instances and brokers fail for SECONDS, near and at a round trip of 250 ms (needs Java and Maven; as root also power and networks fail)
[group('clients and other counterparts')]
streams SECONDS="600":
    cluster/tests/e2e/clients/install connect streams44 tools
    TXN_SECONDS={{SECONDS}} KRAFTGO_CLIENTS=connect,streams44,tools .ci/gotest ./cluster/tests/e2e -run 'TestStreamsGroup|TestClientToolsWithStreamsGroups' -skip AcrossCutOver -v -timeout 180m

# an application in a streams group moves from three brokers of Kafka to kraftgo; instances, brokers and the link fail for SECONDS (needs Java and Maven)
[group('clients and other counterparts')]
streams-mirror SECONDS="600":
    cluster/tests/e2e/clients/install streams44 tools
    STREAMS_MIRROR_SECONDS={{SECONDS}} KRAFTGO_CLIENTS=streams44,tools .ci/gotest ./cluster/tests/e2e -run TestStreamsGroupAcrossCutOver -v -timeout 180m

# applications move from three brokers of Kafka (4.4 or 2.8) with MB megabytes to kraftgo; brokers are killed and the link is cut for SECONDS; RIGHTS=least gives the mirror only those for records and offsets (needs Java, Maven and Python)
[group('clients and other counterparts')]
mirror MB="2000" SECONDS="0" KAFKA="4.4" RIGHTS="all":
    cluster/tests/e2e/clients/install tools connect kafka28 java44 librdkafka
    MIRROR_MB={{MB}} MIRROR_FAULT_SECONDS={{SECONDS}} MIRROR_KAFKA={{KAFKA}} MIRROR_RIGHTS={{RIGHTS}} .ci/gotest ./cluster/tests/e2e -run 'TestMirrorFromKafka|TestMirrorWithEachRight' -v -timeout 180m

# random schemas beside Avro's Java library, Python's jsonschema and protoc, and random logs beside Kafka's cleaner (needs Java, Maven and Python)
[group('clients and other counterparts')]
oracles:
    cluster/tests/e2e/clients/install avro jsonschema protoc tools
    KRAFTGO_CLIENTS=avro,jsonschema,protoc .ci/gotest ./cluster/schemas ./cluster/schemas/avro ./cluster/schemas/protobuf ./cluster/schemas/jsonschema -timeout 60m
    KRAFTGO_KAFKA_JARS=${KRAFTGO_CLIENTS_HOME:-${XDG_CACHE_HOME:-$HOME/.cache}/kraftgo-clients}/peer/server .ci/gotest ./storage/clean -run RandomLogsLikeKafka

# the console and the commands log in at npm's oidc-provider, behind nginx (needs npm and Chromium)
[group('clients and other counterparts')]
sign-on:
    cluster/tests/e2e/clients/install oidc
    KRAFTGO_CLIENTS=oidc .ci/gotest ./cluster/tests/e2e -run SignOnAtAnIndependent -v

# Chromium, the commands, Java and librdkafka log in at Keycloak, with three nodes behind nginx (needs npm, mvn, a JDK and Chromium)
[group('clients and other counterparts')]
keycloak:
    cluster/tests/e2e/clients/install keycloak oidc streams44 librdkafka
    KRAFTGO_CLIENTS=keycloak,oidc,streams44,librdkafka .ci/gotest ./cluster/tests/e2e -run SignOnAtKeycloak -v -timeout 20m

# logins at a real KDC (needs Debian's krb5-kdc, krb5-admin-server and krb5-user)
[group('clients and other counterparts')]
kerberos:
    .ci/gotest ./cluster/tests/e2e -run LoginByKerberos -v

# pictures of all pages of the console in bin/screenshots, and the one of the README (needs Chromium)
[group('console')]
screenshots SECONDS="300":
    mkdir -p bin/screenshots cluster/admin/console/testdata
    CONSOLE_SCREENSHOTS=$PWD/bin/screenshots CONSOLE_SECONDS={{SECONDS}} go test ./cluster/admin/console -count 1 -run Screenshots -timeout 2h
    cp bin/screenshots/overview-light.png cluster/admin/console/testdata/overview.png

# correct a record among many in Chromium; rates of searches, axe-core, and pictures in bin/screenshots (needs npm)
[group('console')]
console-records RECORDS="1000000":
    mkdir -p bin/screenshots
    npm install --silent --no-audit --no-fund --prefix bin/axe axe-core@4
    CONSOLE_RECORDS={{RECORDS}} CONSOLE_AXE=$PWD/bin/axe/node_modules/axe-core/axe.min.js CONSOLE_SCREENSHOTS=$PWD/bin/screenshots go test ./cluster/admin/console -count 1 -v -run CorrectsAFailedOrder

# the memory of a node at whose console many users have signed on, 50 of them active
[group('console')]
console-users USERS="1000":
    CONSOLE_USERS={{USERS}} .ci/gotest ./cluster/tests/e2e -run ManyUsersOfTheConsole -v

# the main figures of the README in one table, ours and Kafka's; takes 40 minutes or more and 10 GB of disk (needs Java, Maven and Python)
[group('benchmarks')]
bench-headline *ARGS: build
    go run ./cmd/bench headline -kraftgo bin/kraftgo {{ARGS}}

# many small clients on one broker, ours and Kafka's (needs Java and Maven)
[group('benchmarks')]
bench-crowds *ARGS: build
    go run ./cmd/bench compare -kraftgo bin/kraftgo -crowds {{ARGS}}
    go run ./cmd/bench compare -kraftgo bin/kraftgo -crowds -tls {{ARGS}}

# outages of a broker in clusters of three under load, ours and Kafka's (needs Java and Maven)
[group('benchmarks')]
bench-failover *ARGS: build
    go run ./cmd/bench failover -kraftgo bin/kraftgo {{ARGS}}

# the same pause for Java, librdkafka and franz-go at their defaults; with -silent -quick: a suspended broker (needs Java, Maven and Python)
[group('benchmarks')]
bench-libraries *ARGS: build
    go run ./cmd/bench libraries -kraftgo bin/kraftgo {{ARGS}}

# the bytes between three zones at 20 MB/s, also through a bucket and with Kafka (as root; needs ip, iptables, micromamba, Java, Maven and Python)
[group('benchmarks')]
bench-zones *ARGS: build
    go run ./cmd/bench zones -kraftgo bin/kraftgo {{ARGS}}

# one node of three has a slow or hung disk, little CPU, a lossy link or a blocked log, ours and Kafka's; with -harmless: what must set no node aside (as root; needs ip, Java and Maven)
[group('benchmarks')]
bench-sick *ARGS: build
    go run ./cmd/bench sick -kraftgo bin/kraftgo {{ARGS}}

# careless clients against three nodes of 256 MiB, beside a transactional client and a group; -loads chooses what they do (needs unshare)
[group('benchmarks')]
bench-flood *ARGS: build
    go run ./cmd/bench flood -kraftgo bin/kraftgo {{ARGS}}

# a light load of Java clients beside 1,500 and 10,000 idle partitions (needs Java and Maven)
[group('benchmarks')]
bench-sparse *ARGS: build
    go run ./cmd/bench sparse {{ARGS}}

# how long one node takes for work at a usual size, and at ten and thirty times that size
[group('benchmarks')]
bench-growth *ARGS: build
    go run ./cmd/bench growth -kraftgo bin/kraftgo {{ARGS}}

# requests and times of each reading command and console page, with 500 and 5,000 topics and groups, near and 30 ms away
[group('benchmarks')]
bench-reading *ARGS: build
    go run ./cmd/bench reading -kraftgo bin/kraftgo {{ARGS}}

# share groups: rate and CPU, the pause after a broker's death, ten times the groups and records in flight (needs Java and Maven)
[group('benchmarks')]
bench-shares *ARGS: build
    go run ./cmd/bench shares -kraftgo bin/kraftgo {{ARGS}}

# ordered queues and bursts: the rates of members in one and in 12 partitions, and the waits of keys in a deployment (needs Java, Maven and Python)
[group('benchmarks')]
bench-workers *ARGS: build
    go run ./cmd/bench workers -kraftgo bin/kraftgo {{ARGS}}

# the CPU time of consume and produce for 100,000 records, with searches, schemas, JSON and CSV (needs kcat)
[group('benchmarks')]
bench-records *ARGS: build
    go run ./cmd/bench records -kraftgo bin/kraftgo {{ARGS}}

# the time from the join of a second instance of Kafka Streams to its first record, ours and Kafka's (needs Java and Maven)
[group('benchmarks')]
bench-streams JOINS="5":
    cluster/tests/e2e/clients/install streams44 tools
    STREAMS_JOINS={{JOINS}} KRAFTGO_CLIENTS=streams44,tools go test ./cluster/tests/e2e -count 1 -run TestStreamsGroupJoinBesideKafka -v -timeout 60m

# reads of tiered records from a slow bucket and beside Kafka's plugin; start and failover with 0.5 and 5 GB (needs Java and Maven)
[group('benchmarks')]
bench-tiering *ARGS: build
    go run ./cmd/bench tiering -kraftgo bin/kraftgo {{ARGS}}

# what a backup costs producers, how fast it and a restore are, and in simulated time the points of large clusters
[group('benchmarks')]
bench-backup *ARGS: build
    go run ./cmd/bench backup -kraftgo bin/kraftgo {{ARGS}}
    SCALE_BROKERS=100 SCALE_PARTITIONS=10000 go test -tags synctests ./cluster/tests/simnodes -count 1 -run ScaleOf -v -timeout 1h

# the schema registry with 100,000 schemas, and what the validation of a record costs
[group('benchmarks')]
bench-schemas *ARGS: build
    go run ./cmd/bench schemas -kraftgo bin/kraftgo {{ARGS}}

# how much of an emulated cloud disk producers get, beside Kafka (needs root, /dev/fuse, xfsprogs, Java and Maven)
[group('benchmarks')]
bench-clouddisk *ARGS: build
    go run ./cmd/bench clouddisk -programs bin/kraftgo,kafka {{ARGS}}

# start-up times, idle memory, size of the binary
[group('benchmarks')]
bench-footprint *ARGS: build
    go run ./cmd/bench footprint -kraftgo bin/kraftgo {{ARGS}}

# 36 real nodes with 3,600 partitions; then the controller of 10, 30 and 100 brokers with 2,000 partitions each, in simulated time (the last needs 20 GB)
[group('benchmarks')]
bench-scale *BROKERS="10 30 100": build
    go run ./cmd/bench scale -kraftgo bin/kraftgo
    for n in {{BROKERS}}; do SCALE_BROKERS=$n GOMEMLIMIT=18GiB go test ./cluster/tests/simnodes -count 1 -run 'TestScale$' -v -timeout 3h; done

# what operators do with the packages, on this machine: containers, and a Debian with systemd (as root; needs buildah, debootstrap, systemd-nspawn, ip and kubernetes-validate)
[group('checks of a release')]
packages:
    go run ./cmd/release --only linux-$(go env GOARCH),container dist
    mkdir -p .cache
    test -d .cache/debian || debootstrap --variant=minbase --include=adduser,dbus,iproute2,systemd,systemd-sysv bookworm .cache/debian
    KRAFTGO_RELEASE=$PWD/dist KRAFTGO_DEBIAN=$PWD/.cache/debian .ci/gotest ./cmd/release -skip '^Test(Docker|Lab|Chart)' -v

# both images on a Docker engine of its own: Compose files, Testcontainers and the manual (as root; needs dockerd, docker-compose, debootstrap, Maven, Python, micromamba)
[group('checks of a release')]
docker:
    go run ./cmd/release --only linux-$(go env GOARCH),container dist
    cmd/release/testdata/testcontainers/install .cache/testcontainers
    test -d .cache/shell-base || debootstrap --variant=minbase --include=netcat-openbsd bookworm .cache/shell-base
    KRAFTGO_RELEASE=$PWD/dist KRAFTGO_SHELL_BASE=$PWD/.cache/shell-base KRAFTGO_TESTCONTAINERS=$PWD/.cache/testcontainers .ci/gotest ./cmd/release -run Docker -v -timeout 30m

# the Helm chart and the manifest on a real Kubernetes of its own (as root on Debian; needs micromamba)
[group('checks of a release')]
kubernetes RUN="Lab":
    go run ./cmd/release --only linux-$(go env GOARCH),container,chart .cache/kubernetes-release
    KRAFTGO_LAB=.cache/kubernetes cmd/release/testdata/kubernetes/lab install
    KRAFTGO_RELEASE=$PWD/.cache/kubernetes-release KRAFTGO_LAB=$PWD/.cache/kubernetes .ci/gotest ./cmd/release -run {{RUN}} -v -timeout 90m

# known vulnerabilities in the code that kraftgo calls (needs access to vuln.go.dev)
[group('checks of a release')]
vulns:
    go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
