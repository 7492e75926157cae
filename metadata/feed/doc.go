// Package feed carries committed metadata commands from the quorum's voters to every broker, and
// applies them there.
//
// A [LocalCopy] is one broker's copy of the metadata. On a voter, it gets the commands from raft.
// On every broker except the controller, a [Puller] also fetches them from another broker. So a
// LocalCopy may get a command twice. It recognises the command by its index, and applies it once. A
// LocalCopy also keeps the last commands, so that other brokers can fetch them from this broker
// ([LocalCopy.Fetch]). A broker that needs older commands gets a snapshot in chunks
// ([LocalCopy.Chunk]). A [Store] keeps the fetched commands on disk, so that a restart fetches only
// newer ones.
//
//	raft FSM  --Apply, Restore--> LocalCopy --> listener, image, waiting readers
//	Puller    --Apply, Restore-->   |
//	other brokers' Pullers <--Fetch, Chunk--
//
// A LocalCopy never undoes a command, so it must get only committed ones.
//
// # Files, in the directory given to [OpenStore]
//
//	feed.snapshot   a snapshot of the metadata (metadata/FORMAT.md)
//	feed.log        the commands after the snapshot, each with index, term, length and checksum (FORMAT.md)
//
// Neither file is synced, since both are a cache: the Puller fetches again what is missing or
// damaged. But when a quorum is lost, an operator may need them ([ReadStore]). So damaged files are
// not deleted, but kept under names that end in ".damaged".
//
// # Who may call what
//
// Any goroutine may call any method of a LocalCopy. One goroutine calls the listener, with every
// image in order. A Puller runs its own goroutine from StartPuller to Close. A Store belongs to its
// Puller.
//
// # What if
//
//   - a command or a snapshot has a record that this program does not know: the LocalCopy applies
//     no further command, and calls [Options.Fatal]. If the record is in the files of a Store,
//     OpenStore returns an error and changes nothing;
//   - the source of a command has another state than this broker at the same index: the command
//     takes effect. Then the Puller calls [PullerOptions.OnDifference], and turns to the next
//     source. It is not known here which of the two states is wrong: a majority of the voters decides;
//   - the source has applied fewer commands than this broker, or sends a command whose term is
//     lower than that of an earlier command: the Puller does not use its response, and turns to the
//     next source;
//   - the controller does not respond, but another broker does: the Puller fetches from that broker
//     until the controller responds again;
//   - no broker can be reached: the image stays as it is, and the Puller retries with back-off.
package feed
