package outside

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate/backupstatus"
	"github.com/kraftgo/kraftgo/cluster/operate/clientreport"
	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
)

// The public packages of release 0.6 expose these types, so a program may name them by these paths.
type _ func(
	auth.Caller, auth.Groups, auth.Operation, auth.Principal, auth.Resource, auth.ResourceType,
	datadir.PeerState, *datadir.Recovery, datadir.RecoveryPeer, datadir.RecoveryReport, datadir.Token,
	measure.Directory, measure.Peer, measure.Process, measure.RackTraffic, measure.Report,
	backupstatus.Damage, backupstatus.DeletedState, backupstatus.DeletedTopic, backupstatus.Gap, backupstatus.GivenUp,
	backupstatus.Mark, backupstatus.Outcome, backupstatus.Point, backupstatus.RestoreState, backupstatus.Status,
	backupstatus.TopicOptions, backupstatus.TopicRestore, backupstatus.Transaction, backupstatus.Upkeep,
	clientreport.Client, clientreport.Code, clientreport.Instance, clientreport.Key, clientreport.Query, clientreport.Report,
	*clean.OffsetMap, format.AbortedEntry,
	logcopy.Compaction, logcopy.Decision, logcopy.Description, logcopy.EpochEnds, logcopy.Kind, logcopy.Position, logcopy.Receiver,
	segment.AbortedTransaction, segment.DamageError, *segment.File, *segment.FileCache, segment.Range,
)
