package tidy

// allowedImports has every folder with Go files, and exactly the packages of this module that its
// code imports, tests excepted. A new import needs a word here, so that a change of the layers is a
// decision. The architecture page of the manual describes them.
var allowedImports = map[string]string{
	"wire":          "",
	"wire/batch":    "wire wire/compress",
	"wire/compress": "",
	"wire/message":  "wire",
	"wire/mutant":   "",
	"wire/record":   "wire",

	"storage": `wire wire/batch wire/mutant storage/clean storage/format storage/segment storage/vfs storage/wal
		storage/logcopy`,
	"storage/clean":          "wire wire/batch",
	"storage/disk":           "storage/room wire storage storage/clean storage/format storage/pace storage/segment storage/vfs storage/wal storage/duty",
	"storage/room":           "storage/format storage/vfs",
	"storage/duty":           "",
	"storage/format":         "wire",
	"storage/inspect/decode": "wire wire/batch wire/record",
	"storage/inspect":        "storage/inspect/decode wire wire/batch wire/compress storage storage/format storage/segment storage/vfs storage/wal",
	"storage/kv":             "wire storage/vfs",
	"storage/logcopy":        "wire wire/mutant",
	"storage/logdirs":        "storage/room wire wire/batch storage storage/disk storage/pace storage/vfs storage/logcopy storage/duty",
	"storage/pace":           "storage/pace/bucket",
	"storage/pace/bucket":    "",
	"storage/segment":        "wire wire/batch storage/format storage/vfs",
	"storage/vfs":            "",
	"storage/wal":            "wire storage/format storage/vfs",

	"replication":         "wire wire/mutant storage/logcopy",
	"replication/burst":   "",
	"replication/logcopy": "storage/logcopy",
	"replication/replica": `storage/room wire wire/batch wire/message wire/mutant storage storage/disk storage/logdirs replication replication/burst
		storage/logcopy storage/pace/bucket`,
	"replication/share": "wire wire/mutant",

	"metadata":           "wire",
	"metadata/config":    "",
	"metadata/control":   "wire wire/mutant metadata metadata/config metadata/plural metadata/notebook",
	"metadata/feed":      "wire metadata",
	"metadata/plural":    "",
	"metadata/reference": "",
	"metadata/quorum":    "wire storage/vfs metadata metadata/feed",

	"metadata/notebook": "metadata metadata/config wire",

	"coordinator/groups": `wire wire/batch wire/message wire/mutant wire/record storage/kv replication/share coordinator/groups/assignor
		coordinator/groups/classic coordinator/groups/consumer coordinator/groups/offset coordinator/groups/sharegroup
		coordinator/groups/streams coordinator/shard storage/duty`,
	"coordinator/groups/assignor": "wire",
	"coordinator/groups/classic":  "wire wire/message wire/record",
	"coordinator/groups/consumer": `wire wire/message wire/mutant wire/record coordinator/groups/assignor coordinator/groups/classic
		coordinator/groups/offset`,
	"coordinator/groups/offset": "wire wire/record",
	"coordinator/groups/sharegroup": `wire wire/message wire/record coordinator/groups/assignor coordinator/groups/classic
		coordinator/groups/consumer`,
	"coordinator/groups/streams": `wire wire/message wire/mutant wire/record coordinator/groups/classic coordinator/groups/consumer
		coordinator/groups/offset`,
	"coordinator/journal":          "wire wire/mutant storage storage/logcopy replication/replica coordinator/shard",
	"coordinator/leadership":       "wire",
	"coordinator/shard":            "wire wire/batch storage storage/kv storage/logcopy storage/duty",
	"coordinator/shard/shardtest":  "wire wire/batch storage/logcopy coordinator/shard",
	"coordinator/registry":         "wire wire/mutant storage/kv coordinator/shard storage/duty",
	"coordinator/transactions":     "wire wire/message wire/mutant wire/record storage/kv coordinator/shard coordinator/transactions/txn storage/duty",
	"coordinator/transactions/txn": "wire wire/message wire/record",

	"cluster": `storage/room cluster/bounds cluster/logqueue wire wire/message wire/mutant storage storage/disk storage/kv replication replication/replica metadata
		metadata/config metadata/control metadata/feed metadata/plural metadata/quorum coordinator/groups
		coordinator/groups/assignor coordinator/journal coordinator/leadership coordinator/shard coordinator/transactions
		coordinator/transactions/txn cluster/admin cluster/admin/console cluster/admin/lag cluster/admin/metrics cluster/api
		cluster/auth cluster/buildinfo cluster/datadir cluster/host/memory cluster/internal/disks cluster/internal/hooks
		cluster/internal/laststart cluster/internal/peers/calls cluster/internal/peers/gossip cluster/internal/peers/rpc
		cluster/internal/peers/secrets cluster/internal/peers/seeds cluster/internal/sockets cluster/lifecycle cluster/listen
		cluster/measure cluster/mirror cluster/placement cluster/schemas cluster/security/escape cluster/security/protection
		cluster/host/descriptors cluster/security/quota cluster/security/sasl cluster/security/sso cluster/settings cluster/shares cluster/backup storage/bucket
		cluster/host/space cluster/tiering cluster/internal/clock cluster/internal/vitals storage/tier storage/vfs coordinator/registry cluster/registry
		cluster/admin/clients cluster/operate/connect metadata/notebook storage/duty`,
	"cluster/registry": `wire wire/batch replication/replica metadata metadata/config metadata/control coordinator/registry cluster/admin/door cluster/auth cluster/buildinfo
		cluster/internal/peers/rpc cluster/operate/subjects cluster/schemas cluster/schemas/jsonschema cluster/schemas/compatibility cluster/schemas/protobuf cluster/schemas/schema cluster/operate/admincall`,
	"cluster/admin":      "cluster/admin/door cluster/admin/proxy",
	"cluster/admin/door": "cluster/admin/proxy cluster/auth cluster/security/sasl cluster/security/tlskeys",
	"cluster/admin/console": `wire wire/batch metadata/plural cluster/admin/door cluster/admin/proxy cluster/auth cluster/operate cluster/operate/records cluster/operate/syntax
		cluster/operate/backupstatus cluster/operate/subjects cluster/schemas cluster/security/escape cluster/operate/records/fields
		cluster/operate/records/formats storage/inspect/decode cluster/security/sso
		cluster/operate/clientreport cluster/operate/connect cluster/operate/admincall`,
	"cluster/admin/clients":    "wire wire/message metadata metadata/config cluster/operate/clientreport",
	"cluster/admin/proxy":      "",
	"cluster/admin/dashboards": "",
	"cluster/admin/lag":        "wire wire/record replication/replica metadata coordinator/groups storage/duty",
	"cluster/admin/metrics": `cluster/bounds wire wire/message storage storage/disk storage/logdirs replication/replica metadata metadata/control
		coordinator/groups coordinator/transactions cluster/admin/lag cluster/host/space cluster/listen
		cluster/measure cluster/security/escape cluster/operate/backupstatus storage/duty`,
	"cluster/api": `cluster/bounds cluster/logqueue wire wire/batch wire/message storage storage/disk storage/logcopy storage/logdirs replication
		replication/replica replication/share metadata metadata/config metadata/control metadata/quorum coordinator/groups
		coordinator/groups/assignor coordinator/groups/classic coordinator/groups/consumer coordinator/groups/sharegroup
		coordinator/shard cluster/admin/metrics cluster/auth cluster/buildinfo cluster/host/space cluster/lifecycle
		cluster/listen cluster/measure cluster/security/escape cluster/security/quota cluster/settings cluster/shares cluster/registry
		cluster/admin/clients cluster/operate/clientreport cluster/security/tlskeys coordinator/groups/streams wire/record cluster/operate/admincall metadata/notebook storage/duty`,
	"cluster/bounds": "wire metadata metadata/control cluster/auth",
	"cluster/auth":   "metadata metadata/config",
	"cluster/backup": `storage/room cluster/host/descriptors wire wire/batch wire/mutant storage storage/bucket storage/disk storage/logcopy storage/logdirs replication/replica metadata
		storage/vfs metadata/config metadata/control metadata/quorum cluster/datadir cluster/operate/backupstatus cluster/placement cluster/security/escape
		wire/record replication/share coordinator/groups coordinator/shard coordinator/transactions coordinator/transactions/txn
		storage/format storage/pace cluster/operate/admincall metadata/notebook storage/duty`,
	"cluster/tiering": `wire wire/batch wire/mutant storage storage/bucket storage/logcopy storage/tier replication/replica metadata metadata/config
		metadata/control cluster/host/space cluster/operate/backupstatus storage/duty`,
	"storage/tier":                 "wire wire/batch wire/mutant storage storage/bucket storage/bucket/store storage/format storage/logcopy storage/pace storage/segment storage/vfs",
	"cluster/operate/backupstatus": "",
	"storage/bucket":               "wire wire/batch wire/mutant storage/bucket/store storage/format storage/logcopy",
	"storage/bucket/awskeys":       "",
	"storage/bucket/store":         "storage/bucket/awskeys",
	"cluster/buildinfo":            "",
	"cluster/datadir":              "wire storage/vfs metadata metadata/quorum cluster/security/escape metadata/control",
	"cluster/e2e":                  "cluster/kraftgotest/port",
	"cluster/e2e/acked":            "",
	"cluster/e2e/chaos":            "",
	"cluster/e2e/differential":     "",
	"cluster/e2e/disks":            "",
	"cluster/e2e/duties":           "",
	"cluster/e2e/membership":       "",
	"cluster/e2e/nodetest": `wire wire/batch wire/message storage/disk metadata metadata/control cluster cluster/auth
		cluster/internal/hooks cluster/internal/testnodes cluster/kraftgotest cluster/kraftgotest/wait`,
	"cluster/e2e/releases":     "",
	"cluster/e2e/replicas":     "",
	"cluster/e2e/requests":     "",
	"cluster/e2e/security":     "",
	"cluster/e2e/tcpproxy":     "",
	"cluster/e2e/workload":     "wire/batch storage/vfs cluster/operate/admincall",
	"cluster/host/descriptors": "",
	"cluster/host/memory":      "",
	"cluster/host/socket":      "",
	"cluster/host/space":       "",
	"cluster/internal/address": "",
	"cluster/internal/disks": `storage/room cluster/measure wire storage storage/disk storage/logdirs storage/vfs replication/replica metadata
		metadata/config metadata/control metadata/feed coordinator/journal cluster/datadir cluster/internal/peers/calls
		cluster/internal/peers/rpc cluster/lifecycle cluster/placement cluster/settings storage/duty cluster/internal/vitals`,
	"cluster/internal/vitals": "wire storage/vfs metadata metadata/control",
	"cluster/internal/clock":  "wire wire/mutant",
	"cluster/internal/golden": "",
	"cluster/internal/hooks": `storage/room wire storage/disk storage/kv replication/replica metadata metadata/control metadata/feed
		metadata/quorum coordinator/transactions cluster/admin/lag cluster/datadir cluster/internal/disks
		cluster/internal/peers/calls cluster/internal/peers/gossip cluster/internal/peers/secrets cluster/internal/sockets
		cluster/lifecycle cluster/placement storage/bucket cluster/host/space storage/duty`,
	"cluster/internal/laststart": `metadata metadata/config metadata/control cluster/datadir cluster/internal/sockets
		cluster/security/protection cluster/security/sasl`,
	"cluster/internal/peers/calls": `wire wire/message storage storage/logcopy replication/replica metadata metadata/control metadata/feed
		metadata/quorum cluster/auth cluster/datadir cluster/host/socket cluster/internal/peers/gossip
		cluster/internal/peers/rpc cluster/internal/peers/secrets cluster/lifecycle cluster/listen`,
	"cluster/internal/peers/gossip":  "wire storage/vfs cluster/host/socket cluster/internal/peers/lobby cluster/internal/peers/secrets",
	"cluster/internal/peers/lobby":   "cluster/host/descriptors",
	"cluster/internal/peers/rpc":     "wire cluster/host/socket cluster/internal/peers/lobby cluster/internal/peers/secrets",
	"cluster/internal/peers/secrets": "",
	"cluster/internal/peers/seeds":   "cluster/internal/peers/gossip cluster/internal/peers/secrets",
	"cluster/internal/simulated":     "storage/format storage/room storage storage/bucket/store storage/kv storage/vfs cluster/internal/peers/rpc cluster/internal/vitals",
	"cluster/internal/sockets":       "metadata/config cluster/internal/address",
	"cluster/internal/wallclock":     "",
	"cluster/kafkaimage":             "metadata/config cluster/security/sasl",
	"cluster/internal/testnodes":     "metadata cluster/internal/hooks cluster/kraftgotest/wait",
	"cluster/kraftgotest":            "cluster cluster/internal/hooks cluster/internal/testnodes cluster/kraftgotest/port",
	"cluster/kraftgotest/port":       "",
	"cluster/kraftgotest/tier":       "",
	"cluster/kraftgotest/wait":       "",
	"cluster/kubernetes":             "metadata/config cluster/operate",
	"cluster/lifecycle":              "wire wire/mutant metadata metadata/config metadata/control metadata/quorum cluster/settings cluster/internal/clock storage/duty",
	"cluster/listen":                 "wire wire/message replication/burst cluster/auth cluster/host/socket cluster/measure",
	"cluster/listen/login":           "wire wire/message cluster/listen cluster/security/sasl",
	"cluster/logqueue":               "",
	"cluster/measure":                "cluster/host/memory",
	"cluster/mirror": `wire wire/mutant wire/batch storage storage/pace replication/replica metadata metadata/config metadata/control
		metadata/plural metadata/quorum coordinator/groups coordinator/shard cluster/admin/metrics cluster/auth
		cluster/internal/peers/secrets cluster/lifecycle cluster/operate cluster/security/clientlogin
		cluster/security/escape cluster/operate/subjects cluster/operate/admincall metadata/notebook storage/duty`,
	"cluster/operate": `cluster/bounds wire metadata metadata/config metadata/control metadata/plural cluster/auth cluster/measure cluster/security/escape
		cluster/security/quota cluster/operate/backupstatus
		cluster/operate/clientreport cluster/operate/admincall metadata/notebook storage/duty`,
	"cluster/operate/declare": `metadata metadata/config metadata/control metadata/plural cluster/auth cluster/operate cluster/operate/records
		cluster/operate/subjects cluster/operate/syntax cluster/schemas/compatibility cluster/schemas/schema cluster/security/clientlogin
		cluster/security/escape`,
	"cluster/operate/loadtest": "metadata/plural",
	"cluster/operate/records": `metadata/plural cluster/operate/subjects cluster/schemas cluster/schemas/compatibility cluster/schemas/protobuf
		cluster/schemas/schema cluster/security/escape cluster/operate/records/fields`,
	"cluster/operate/records/formats": "",
	"cluster/operate/records/fields":  "",
	"cluster/operate/syntax":          "metadata/config metadata/plural cluster/auth cluster/operate cluster/operate/records cluster/security/escape cluster/security/quota",
	"cluster/placement": `wire wire/batch storage storage/disk storage/logdirs replication replication/replica metadata metadata/config
		metadata/control cluster/host/space cluster/settings storage/duty`,
	"cluster/schemas":               "cluster/schemas/protobuf cluster/schemas/internal/jsontext",
	"cluster/schemas/protobuf":      "cluster/schemas/schema",
	"cluster/operate/clientreport":  "",
	"cluster/operate/connect":       "cluster/operate",
	"cluster/operate/subjects":      "cluster/schemas/schema cluster/operate/admincall",
	"cluster/schemas/compatibility": "cluster/schemas/avro cluster/schemas/jsonschema cluster/schemas/protobuf cluster/schemas/schema",
	"cluster/schemas/schema":        "",
	"cluster/security/clientlogin":  "storage/bucket/awskeys cluster/security/sasl cluster/security/sso cluster/security/tlskeys cluster/operate/subjects",
	"cluster/security/escape":       "",
	"cluster/security/protection": `cluster/admin/door wire storage/vfs metadata metadata/config metadata/control metadata/feed cluster/admin
		cluster/api cluster/auth cluster/datadir cluster/internal/peers/calls cluster/internal/peers/gossip
		cluster/internal/peers/rpc cluster/internal/peers/secrets cluster/internal/sockets cluster/lifecycle cluster/listen
		cluster/listen/login cluster/measure cluster/mirror cluster/security/escape cluster/security/sasl
		cluster/security/tlskeys cluster/registry storage/duty`,
	"cluster/security/quota":   "metadata",
	"cluster/security/sasl":    "metadata metadata/config metadata/control cluster/auth cluster/security/tlskeys storage/duty",
	"cluster/security/tlskeys": "metadata/config storage/duty",

	"cluster/security/sso":         "cluster/security/escape",
	"cluster/security/sso/ssotest": "",

	"cluster/e2e/notes": "",

	"cluster/operate/admincall": "cluster/operate/backupstatus cluster/operate/clientreport metadata/control replication/share wire",

	"cluster/settings": "cluster/bounds metadata metadata/config metadata/control",
	"cluster/shares": `wire wire/batch wire/compress wire/mutant storage storage/segment replication/replica replication/share metadata
		metadata/config metadata/control coordinator/groups coordinator/groups/assignor coordinator/groups/consumer
		coordinator/shard cluster/settings cluster/operate/admincall storage/duty`,
	"cluster/sim": `wire wire/batch wire/mutant storage storage/disk storage/vfs replication storage/logcopy
		replication/replica metadata metadata/control`,
	"cluster/simnodes": "",

	"cluster/schemas/avro":                "cluster/schemas/internal/jsontext cluster/schemas/internal/judge cluster/schemas/schema",
	"cluster/schemas/jsonschema":          "cluster/schemas/internal/jsontext cluster/schemas/internal/judge cluster/schemas/schema",
	"cluster/schemas/internal/jsontext":   "cluster/schemas/schema",
	"cluster/schemas/internal/judge":      "cluster/schemas/internal/jsontext cluster/schemas/schema",
	"cluster/schemas/internal/schematest": "cluster/schemas/schema",

	"cmd/bench": "metadata/config cluster/security/clientlogin wire wire/batch storage/bucket/store storage/format storage/vfs cluster/e2e/acked cluster/operate cluster/security/tlskeys cluster/operate/subjects cluster/schemas/compatibility cluster/schemas/protobuf cluster/schemas/schema wire/message cluster/operate/clientreport",

	"cmd/kraftgo":                  "cmd/kraftgo/internal/environ cmd/kraftgo/internal/root",
	"cmd/kraftgo/manual":           "",
	"cmd/kraftgo/internal/cmdline": "cluster/operate/syntax",
	"cmd/kraftgo/internal/commandtest": `cluster cluster/buildinfo cluster/kraftgotest cluster/kraftgotest/port cluster/kraftgotest/wait
		cluster/operate cluster/security/escape metadata/plural cmd/kraftgo/internal/connection cmd/kraftgo/internal/environ
		cmd/kraftgo/internal/props`,
	"cmd/kraftgo/internal/connection": `cluster/operate cluster/security/clientlogin cluster/security/escape cluster/security/sasl
		cluster/security/sso metadata/control cmd/kraftgo/internal/cmdline cmd/kraftgo/internal/environ cmd/kraftgo/internal/exit cmd/kraftgo/internal/props`,
	"cmd/kraftgo/internal/environ": "cluster/buildinfo",
	"cmd/kraftgo/internal/exit":    "cluster/operate",
	"cmd/kraftgo/internal/moving":  "cluster/operate cluster/operate/syntax metadata/plural cmd/kraftgo/internal/connection",
	"cmd/kraftgo/internal/output":  "cluster/operate cluster/security/escape cmd/kraftgo/internal/cmdline cmd/kraftgo/internal/terminal",
	"cmd/kraftgo/internal/props":   "cluster/security/clientlogin cluster/security/sasl metadata/config cmd/kraftgo/internal/environ",
	"cmd/kraftgo/internal/registries": `cluster/operate/subjects cluster/schemas cluster/security/clientlogin cluster/security/escape
		cmd/kraftgo/internal/connection cmd/kraftgo/internal/exit cmd/kraftgo/internal/output`,
	"cmd/kraftgo/internal/rights": `cluster/auth cluster/operate/syntax cmd/kraftgo/internal/cmdline cmd/kraftgo/internal/connection
		cmd/kraftgo/internal/exit`,
	"cmd/kraftgo/internal/terminal": "cluster/operate/records cluster/operate/syntax cluster/security/escape cmd/kraftgo/internal/exit",
	"cmd/kraftgo/internal/accesscmd": `cluster/auth cluster/operate cluster/operate/records cluster/operate/syntax cluster/security/clientlogin cluster/security/escape
		cluster/security/sasl cluster/security/sso cluster/security/tlskeys metadata/config cmd/kraftgo/internal/cmdline
		cmd/kraftgo/internal/connection cmd/kraftgo/internal/environ cmd/kraftgo/internal/exit cmd/kraftgo/internal/output
		cmd/kraftgo/internal/props cmd/kraftgo/internal/terminal`,
	"cmd/kraftgo/internal/bucketcmd": `cluster/operate cluster/operate/backupstatus cluster/operate/syntax cluster/security/escape
		wire metadata metadata/plural storage/bucket cmd/kraftgo/internal/cmdline cmd/kraftgo/internal/connection cmd/kraftgo/internal/exit
		cmd/kraftgo/internal/output`,
	"cmd/kraftgo/internal/clustercmd": `cluster/admin/console cluster/admin/dashboards cluster/measure cluster/operate
		cluster/operate/clientreport cluster/operate/connect cluster/operate/records cluster/operate/syntax cluster/security/escape
		cluster/security/sasl cluster/security/tlskeys metadata/config metadata/plural storage/logdirs storage/vfs cmd/kraftgo/internal/cmdline
		cmd/kraftgo/internal/connection cmd/kraftgo/internal/environ cmd/kraftgo/internal/exit cmd/kraftgo/internal/moving
		cmd/kraftgo/internal/output cmd/kraftgo/internal/props cmd/kraftgo/internal/registries cmd/kraftgo/internal/rights
		cmd/kraftgo/internal/servecmd`,
	"cmd/kraftgo/internal/configcmd": `cluster/operate cluster/operate/declare cluster/operate/syntax cluster/security/escape metadata/config
		metadata/plural cmd/kraftgo/internal/cmdline cmd/kraftgo/internal/connection cmd/kraftgo/internal/environ cmd/kraftgo/internal/exit
		cmd/kraftgo/internal/output cmd/kraftgo/internal/rights`,
	"cmd/kraftgo/internal/groupcmd": `cluster/operate cluster/operate/records cluster/operate/syntax cluster/security/escape metadata/plural
		cmd/kraftgo/internal/cmdline cmd/kraftgo/internal/connection cmd/kraftgo/internal/exit cmd/kraftgo/internal/output
		cmd/kraftgo/internal/rights`,
	"cmd/kraftgo/internal/mirrorcmd": `cluster/operate cluster/operate/syntax cluster/security/clientlogin cluster/security/escape
		metadata/plural cmd/kraftgo/internal/cmdline cmd/kraftgo/internal/connection cmd/kraftgo/internal/environ cmd/kraftgo/internal/exit
		cmd/kraftgo/internal/output cmd/kraftgo/internal/props cmd/kraftgo/internal/terminal`,
	"cmd/kraftgo/internal/recordcmd": `cluster/operate cluster/operate/loadtest cluster/operate/records cluster/operate/records/fields
		cluster/operate/subjects cluster/operate/syntax cluster/schemas cluster/security/escape metadata/plural cmd/kraftgo/internal/cmdline
		cmd/kraftgo/internal/connection cmd/kraftgo/internal/exit cmd/kraftgo/internal/output cmd/kraftgo/internal/props
		cmd/kraftgo/internal/registries cmd/kraftgo/internal/rights cmd/kraftgo/internal/terminal`,
	"cmd/kraftgo/internal/schemacmd": `cluster/schemas/protobuf cluster/operate cluster/operate/records cluster/operate/subjects cluster/schemas/compatibility
		cluster/schemas/schema cluster/security/escape metadata/config metadata/plural cmd/kraftgo/internal/cmdline
		cmd/kraftgo/internal/connection cmd/kraftgo/internal/exit cmd/kraftgo/internal/output cmd/kraftgo/internal/props
		cmd/kraftgo/internal/registries cmd/kraftgo/internal/terminal`,
	"cmd/kraftgo/internal/servecmd": `cluster/logqueue cluster cluster/host/memory cluster/kafkaimage cluster/kubernetes cluster/operate cluster/operate/syntax
		cluster/security/escape cluster/security/tlskeys metadata/config metadata/control metadata/plural storage/bucket storage/vfs cmd/kraftgo/internal/bucketcmd
		cmd/kraftgo/internal/cmdline cmd/kraftgo/internal/connection cmd/kraftgo/internal/environ cmd/kraftgo/internal/exit
		cmd/kraftgo/internal/moving cmd/kraftgo/internal/output cmd/kraftgo/internal/props cmd/kraftgo/internal/terminal`,
	"cmd/kraftgo/internal/storagecmd": `cluster cluster/operate cluster/operate/records cluster/security/escape metadata/plural storage/inspect
		storage/inspect/decode storage/logdirs storage/vfs wire cmd/kraftgo/internal/cmdline cmd/kraftgo/internal/environ
		cmd/kraftgo/internal/output`,
	"cmd/kraftgo/internal/topiccmd": `cluster/operate cluster/operate/syntax cluster/security/escape metadata/plural
		cmd/kraftgo/internal/bucketcmd cmd/kraftgo/internal/cmdline cmd/kraftgo/internal/configcmd cmd/kraftgo/internal/connection
		cmd/kraftgo/internal/exit cmd/kraftgo/internal/moving cmd/kraftgo/internal/output cmd/kraftgo/internal/recordcmd
		cmd/kraftgo/internal/rights cmd/kraftgo/internal/terminal`,
	"cmd/kraftgo/internal/standincmd": `wire wire/message cluster/kafkaimage cluster/operate cluster/security/escape cmd/kraftgo/internal/connection
		cmd/kraftgo/internal/environ cmd/kraftgo/internal/props cmd/kraftgo/internal/servecmd`,
	"cmd/kraftgo/internal/root": `cmd/kraftgo/internal/standincmd cluster/logqueue cluster/buildinfo cluster/operate cluster/security/escape metadata metadata/config
		cmd/kraftgo/internal/accesscmd cmd/kraftgo/internal/bucketcmd cmd/kraftgo/internal/clustercmd cmd/kraftgo/internal/cmdline
		cmd/kraftgo/internal/configcmd cmd/kraftgo/internal/connection cmd/kraftgo/internal/environ cmd/kraftgo/internal/exit
		cmd/kraftgo/internal/groupcmd cmd/kraftgo/internal/mirrorcmd cmd/kraftgo/internal/output cmd/kraftgo/internal/recordcmd
		cmd/kraftgo/internal/registries cmd/kraftgo/internal/rights cmd/kraftgo/internal/schemacmd cmd/kraftgo/internal/servecmd
		cmd/kraftgo/internal/storagecmd cmd/kraftgo/internal/terminal cmd/kraftgo/internal/topiccmd cmd/kraftgo/manual`,

	"cmd/release": "metadata cluster/admin/dashboards cluster/buildinfo cluster/kafkaimage",
	"cmd/testlog": "",
	"cmd/tidy":    "",
	"cmd/wiregen": "",
}
