// Package listen serves client connections. It cuts the byte stream into requests, passes them to a
// [Handler], and writes the responses in the order of the requests.
//
//	socket -> reader (one goroutine) -> Handler.Handle -- Request.Reply, in any order, any goroutine
//	socket <- writer <- queue of requests <-------------- responses, in the order of the requests
//
// As in Kafka, a request is handled only when all earlier ones of its connection are answered. The
// exception is a run of requests that [Options.MayOverlap] allows, such as one of Produce requests.
// A handler that calls [Request.Detach] writes responses when it likes, as a leader does to its followers.
//
// Goroutines of four kinds may write responses, one at a time. The reader writes what was answered
// while it was in Handle. A goroutine that calls Reply later (for example the one that moved a high
// watermark) writes the response itself if it is small and the socket takes it at once. All other
// responses are written by a writer goroutine of the connection. If there are many small responses,
// the goroutines that call Reply leave these to a few writers that all connections share.
//
// On a plain TCP connection, a reader waits without a buffer, and takes one from a pool when bytes
// have arrived. The buffer is released with the response, or earlier if the handler calls
// [Request.ReleaseBody]. Buffers grow with the bytes that have arrived, not with the length that a
// frame claims to have.
//
// # Who may call what
//
// Handle is called by the connection's reader, which reads no further request until Handle returns.
// The reader also does not notice meanwhile that the client hangs up. So Handle should return before
// a long wait, and must do so for a request that others are to overlap. Every request is completed exactly once, from any goroutine: by a
// method whose name begins with Reply, or by NoReply, HandBack, Detach or Abort.
//
// # What if
//
//   - a frame is longer than the limit of its API key, has a negative length, is cut off, or has an
//     unknown key or version: the connection closes, and one log line names peer, key, version and
//     reason. Only an unknown version of ApiVersions is passed to the handler, which answers it;
//   - the requests in work hold all bytes of the budget: readers wait for at most
//     [Options.BudgetWait], and then close their connection, so that half-sent frames cannot keep
//     the memory from other requests. One request at a time may exceed the budget, if it holds a
//     part of the budget already. If a client hangs up during the wait, its connection is closed,
//     and does not count against the limits any more;
//   - a client does not read its responses: only the goroutines of its own connection wait for it.
//     The reader stops at [Options.MaxPipelined] requests, and the connection closes when too
//     little of a batch of responses gets through within [Options.WriteTimeout]. A slow client may
//     take longer than that for the whole batch;
//   - a client disconnects while its requests are in work: [Conn.Done] is closed, so that the
//     handler can drop them. If the reader waits for responses at that time, it does not notice
//     that the client has disconnected. A check of all connections then finds this out. It runs
//     about once a second with the default options;
//   - a client disconnects while it is throttled: the requests that have arrived are served when
//     the throttling is over. If there are none, the same check closes the connection;
//   - an address opens connections faster than [Limiter.LimitAddresses] allows: a new connection
//     waits before anything is read from it. If the limiter refuses the connection, it is closed
//     after the wait, and never read;
//   - a listener has all its connections, or clients have all file descriptors that the process can
//     spare ([Limiter.LimitFiles]): an address with few connections takes the place of the most
//     idle one of the address with the most. Other addresses are refused;
//   - many clients want TLS handshakes or large responses ([Request.ReplyExpensive]): half of the
//     processors work on those, the addresses take turns, and clients that have gone are skipped;
//   - Close is called: no further request is read, those that were read are answered, and then the
//     connections close. If the context that was passed to Close ends before that, the connections
//     close without the remaining responses. A connection that has had no request but ApiVersions
//     is reset, so that its client retries.
//
// A listener can use TLS ([Options.TLS]) and authenticate its clients ([Options.Authenticate]). If
// it authenticates them, every request is first passed to the connection's [Authentication], which
// decides whether the handler gets it. [Request.Caller] returns the client that sent a request.
//
// Behind a load balancer, a listener can read the client's address from a header ([Options.Proxies]), and
// pass a connection to the broker that its TLS server name stands for ([Options.Route]).
//
// Only two API keys have a special meaning here: that of Produce has its own limit, and that of
// ApiVersions is accepted in any version. The package knows no topics.
//
// # Order of expensive work
//
// When the clients of an address have waited for half a second, three of four turns go to its
// newest ones, which are the least likely to give up. A client that has disconnected is skipped,
// unless it produces with acks=0. A slow or silent client delays no other.
package listen
