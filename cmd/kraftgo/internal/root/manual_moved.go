package root

// movedSections has the present places of sections that releases had elsewhere, or under another
// heading. Their messages and alerts name the former places.
var movedSections = map[string]string{
	"operations#install":                          "install#packages",
	"operations#debian":                           "install#debian",
	"operations#addresses-of-a-node":              "install#addresses-of-a-node",
	"operations#nodes-on-several-machines":        "install#nodes-on-several-machines",
	"operations#containers-and-services":          "install#containers-and-services",
	"operations#the-process-begins-twice":         "install#the-process-begins-twice",
	"operations#replace-a-node":                   "repair#replace-a-node",
	"operations#recover-a-lost-quorum":            "repair#recover-a-lost-quorum",
	"operations#full-hanging-and-damaged-disks":   "repair#full-hanging-and-damaged-disks",
	"operations#damaged-records":                  "repair#corruption-of-records",
	"operations#the-files-of-a-stopped-node":      "repair#the-files-of-a-stopped-node",
	"operations#report-a-fault":                   "repair#report-a-fault",
	"operations#is-the-cluster-well":              "monitoring#health",
	"operations#is-it-set-up-well":                "monitoring#check-the-setup",
	"operations#which-consumer-is-behind":         "monitoring#consumer-lag",
	"operations#probes":                           "monitoring#probes",
	"operations#metrics":                          "monitoring#metrics",
	"operations#logs":                             "monitoring#logs",
	"operations#names-from-clients":               "monitoring#names-from-clients",
	"operations#who-may-do-what":                  "security#authorization-acls",
	"operations#users-acls-and-quotas":            "security#users-acls-and-quotas",
	"operations#upgrade-the-program":              "upgrading#steps",
	"operations#add-a-node":                       "operations#add-a-node-and-rebalance-partitions",
	"operations#several-disks":                    "operations#several-disks-jbod",
	"production#damaged-offsets-and-transactions": "repair#damaged-offsets-and-transactions",
	"operations#upgrades":                         "upgrading#steps",
}
