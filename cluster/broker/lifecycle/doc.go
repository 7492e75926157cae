// Package lifecycle registers brokers, detects when they die, and repairs the partitions and the
// quorum after that. It has four parts:
//
//   - [Agent] runs on every broker. It registers the broker, and sends its heartbeats.
//   - [Controller] decides and commits every change of the metadata. The handlers of client
//     requests make their changes through it.
//   - [Supervisor] does the controller's own work. Like the handlers, it makes its changes through
//     the [Controller]. It keeps the brokers' sessions, fences brokers that died, and unfences
//     those that are ready. It chooses the voters of the metadata quorum, finds leaders for
//     partitions that lost theirs, moves leadership back to preferred leaders, and replaces
//     replicas that were lost with their brokers. It also runs the balancer, and removes expired
//     delegation tokens.
//   - [ProducerIDs] hands out producer ids, from blocks that it gets from the controller.
//
// Every broker has a Controller and a Supervisor, but they work only on the broker that is the
// controller, which is the one that leads the metadata quorum.
//
// # Sessions
//
// A session is the time for which a broker counts as alive after a heartbeat. The controller counts
// it from the arrival of the heartbeat. The broker counts it from the time when it sent the last
// heartbeat that was answered. So for the broker, the session ends earlier.
//
// Unless an operator has set the session, brokers also have a shorter lease. A broker that
// answers neither with heartbeats nor to probes is fenced when its lease ends (leases.go). The lease of
// the controller's own broker is shorter still, so that it ends soon after the next election.
//
// Sessions are in the controller's memory. A new controller gives every broker a full session. This
// includes the previous controller. Since it answered its own heartbeats until shortly before the
// election, it may still count itself as alive, and must not be fenced yet. A broker that died
// together with the previous controller also gets a full session, and would be fenced only at the
// end of this session. So the new controller probes all brokers when its term begins, and fences
// the dead ones at once.
//
// Every broker notes since when others have been absent ([Absences]). So a new controller replaces
// lost replicas at the time when the previous controller would have done it.
//
// # What if
//
//   - two requests need a change of the metadata at the same time: decisions are made one at a
//     time, and each sees the changes of the last one;
//   - a request is sent again because its controller died: the response is in the log with the
//     change, and the next controller returns it ([Controller.ChangeOnce]);
//   - a topic is created with the name of a deleted one: the controller first waits until every
//     unfenced broker has applied the deletion ([Deletions]);
//   - it is not known whether a change was committed: the controller waits until all earlier
//     commands are applied before it decides again;
//   - a connection of a broker breaks, or gossip reports that the broker has gone: the controller
//     dials it. If no process listens at the broker's address, or another process listens there,
//     the broker is fenced at once. If the dial gets no answer, the broker keeps its full session.
//     A proxy or a firewall may refuse the dial of a broker that runs. So a session does not prove
//     that the broker still leads: only records with acks=0 or acks=1 may depend on it;
//   - a client asks for leaders between a broker's death and its fencing: the answer waits for the fencing,
//     for at most a second ([Failovers]);
//   - a broker's heartbeats arrive, but the controller or another voter cannot call it: the controller
//     notes that in the metadata, and the broker gets no vote, and no leadership that another can have.
//     If most voters cannot call the controller, it hands over to one of them (reach.go);
//   - a broker is far slower than the others: the controller sets it aside (slow.go). If that is its own
//     broker, or if no change of the metadata ends, it hands over to a sound voter (resignation.go);
//   - a broker leaves an ISR whose other members do not answer, as after a power cut: all of them stay
//     eligible (remainingisr.go);
//   - a node returns from an older copy of its disk: the logs are compared before an eligible replica
//     leads (eligible.go), and again when a follower is to cut committed records (cuts.go);
//   - a node returns with an empty directory: it is a new broker, and the successor of the one that had
//     its address. It gets that broker's replicas and vote at once (rebuild.go, [control.SuccessorOf]);
//   - the controller cannot be reached: the broker goes on trying to register or to send
//     heartbeats. Once its session has ended ([Agent.Alive]), it refuses records from producers
//     with acks=0 or acks=1, since another broker may lead the partition by now. It still takes
//     records with acks=all, since these are acknowledged only when all in-sync replicas have them.
//     It also still serves reads, unless it was suspended meanwhile (see the next item);
//   - a broker is suspended (its process or its machine) for longer than its session, and resumes:
//     it answers no reads until the controller has answered a heartbeat, and the broker has applied
//     the metadata of that time ([Agent.MayServeReads]). If the broker was the controller, it
//     confirms with the quorum that it still is the controller before it answers heartbeats, its
//     own included. A broker does not notice a suspension during which the monotonic clock stops.
//     This clock may stop while a whole machine is suspended;
//   - the metadata is of a level below [metadata.MinLevel]: the controller migrates it before it does anything
//     else, and registers no broker until then (migration.go);
//   - the controller refuses a registration: another attempt would not help, so the node stops and
//     logs the reason;
//   - a broker's metadata has another hash than the controller's at the same index: the broker
//     stops and logs it;
//   - a running leader is to be replaced: the change waits until the next leader has caught up, for at
//     most [control.TransferTimeout] (transfers.go). Other changes go on meanwhile;
//   - a broker shuts down: it keeps serving until the brokers that take over its leaderships know
//     of them, for at most 0.7 s;
//   - a broker shuts down while no controller answers: it waits for 1.5 s, and stops.
//
// # Timing of a controller's failure
//
// The controller's own broker acts as a partition leader only for 1.7 s after most voters last
// answered it, so the next controller fences it 1.7 s after the election. It waits 2.5 s if the
// silent controller had its role for only a few seconds, or if the first election failed.
//
// The controller and the other voters call each broker before it is unfenced. The controller
// repeats that call every two seconds.
//
// # Stale snapshots
//
// A replica that returns after an election is compared with the leader, and is not eligible until
// it has caught up. A leader that is elected while a replica is away skips 100 leader epochs, so
// that their logs cannot be confused. A voter that has just started votes only for a node whose
// metadata is as new as that of the other voters that it reaches.
//
// The most trimmed of otherwise equal logs is elected. A log start that may
// come from lost files, a lost tier or one node's retention flags does not count as a trim.
package lifecycle
