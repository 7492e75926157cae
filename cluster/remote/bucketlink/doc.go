// Package bucketlink carries large fetch responses to followers in other racks through a bucket. Clouds
// bill the bytes between availability zones, and not those to and from a bucket in the region.
//
// It is a transport. The log, the ISR and the acknowledgements see a slower link and nothing else, and
// the bucket never has the only copy of a record.
//
//  1. The in-sync replicas of topics that opt in have fetchers of their own (package replica), whose
//     links [Transport.Wrap] returns. While such a link is busy enough, its fetches have ViaBucket.
//  2. The leader then holds the records back until [Transport.NextRound]. The follower could not do
//     this waiting, since its next fetch moves the high watermark.
//  3. The leader encrypts the response with a new key, uploads it ([Transport.Upload]), and sends the
//     object's id and the key.
//  4. The follower downloads the object, and decodes it as the response.
//  5. Each broker lists the cluster's objects now and then, and deletes those that it has seen before.
//
// # What if
//
//   - An upload fails or is late: the leader sends that response directly, and the next ones for a while.
//   - A download fails, is late, or has other bytes: the fetch fails. The follower connects again, and
//     fetches from that leader directly for a while.
//   - A follower falls behind, or a planned leader change waits for it: the leader sends directly.
//   - A broker crashes, or an upload completes after its timeout: the next listings find the objects.
//   - Objects cannot be deleted: uploads stop, since the bucket would grow without a bound.
//
// Any goroutine may call the methods of a Transport.
package bucketlink
