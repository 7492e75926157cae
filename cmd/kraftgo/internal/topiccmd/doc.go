// Package topiccmd has 'kraftgo topic'.
//
// The subcommand copy is a consumer and a producer, and comes from recordcmd. The subcommands
// undelete and restore use the backup, and come from bucketcmd. The warning about a setting without
// effect is that of configcmd.
package topiccmd
