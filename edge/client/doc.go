// Package client is the Go SDK for hawser. A [Client] subscribes to channels, publishes messages
// and calls backend methods over one connection, and it reconnects automatically.
//
//	c, err := client.New(client.Config{URL: "ws://127.0.0.1:8080/ws/demo"})
//	if err != nil {
//		return err
//	}
//	defer c.Close(ctx)
//	if err := c.Connect(ctx); err != nil {
//		return err
//	}
//	_, err = c.Subscribe(ctx, "news", func(ctx context.Context, p client.Publication) {
//		fmt.Printf("%s\n", p.Data)
//	})
//	if err != nil {
//		return err
//	}
//	err = c.Publish(ctx, "news", []byte(`{"text":"hello"}`))
//
// The package examples cover tokens, history, presence, RPC, private channels and state channels.
//
// # Connection states
//
//	Initialized  Connect has not been called yet.
//	Connecting   A connection attempt is in progress.
//	Connected    The server has accepted the connection.
//	Suspended    The client is waiting before its next attempt.
//	Failed       A permanent error occurred. Call Connect to try again.
//	Closed       Close was called. The client cannot be reused.
//
// If the connection is lost, the client reconnects with exponential backoff, resumes its session
// and restores its subscriptions. [DisconnectError.Advice] determines whether it retries, fetches a
// new token first, or fails. If the cluster has no load balancer, list several nodes in
// [Config.MoreURLs]. "Reconnecting" in proto/PROTOCOL.md specifies the delays and the order of URLs.
//
// If the response to a ping is late, the client opens a second connection and keeps the one that
// works first. The state remains Connected meanwhile, for up to 40 seconds by default, unless no node
// can be reached. Each late response doubles the wait for the next one. A large message that is still
// arriving counts as a response.
//
// A call made while the client is disconnected waits for a connection until its context ends. The
// client never resends a publication or RPC that the server may have executed.
//
// # Waiting commands
//
// The commands of one channel take effect in the order in which their calls began, even if the
// calls come from different goroutines, and also across a new token, a move or a reconnect.
// Concurrent calls do not wait for each other's responses. A publication waits for a subscription
// to its channel that is under way, so that the client receives it.
//
// A command runs as the user who issued it. If [Config.Token] returns another user's token or a new
// connection has another user, the unfinished commands fail with [ErrUserChanged], and the client
// calls [Config.OnUserChange]. It starts a new session and requests its subscriptions as the new
// user, without the previous user's member data. After a login or a logout, call [Client.RefreshToken].
//
// [Client.Close] waits up to 5 seconds for unfinished commands before it closes the connection.
//
// # Subscriptions
//
// A client can have one [Subscription] per channel. Subscribing again fails with [ErrSubscribed] and
// does not affect the existing subscription.
//
// [Client.SubscribeWith] accepts these options, among others:
//
//   - History delivers the most recent publications first, even if they span several pages. Older
//     nodes cannot page backward, so they provide at most one page. [AllHistory] selects the
//     whole history, and [Subscription.History] reports whether its beginning is gone.
//   - Since resumes from a stored [Position].
//   - Latest skips to the newest publication after an interruption.
//   - Filter makes the server send only publications with matching tags.
//   - Token or TokenFunc supplies a subscription token, which grants this one subscription.
//   - OnJoin, OnLeave and OnMemberChange report the channel's members. MemberData and
//     [Subscription.SetMemberData] set the data that the other members see.
//
// [Client.PublishWith] sets an event name or excludes the sender, and returns the position.
// [Client.History] and [Client.Pages] read a channel's history in either direction.
// [Config.Accept] receives the subscriptions that the backend creates for the client.
//
// # State channels
//
// A state channel is a map from keys to JSON values. [Client.Watch] returns a [SharedState], which
// the client keeps current across reconnects and moves:
//
//	board, err := c.Watch(ctx, "state:board.1")
//	if err != nil {
//		return err
//	}
//	if _, err := board.Update(ctx, client.Set("card-7", []byte(`{"done":false}`))); err != nil {
//		return err
//	}
//	for change, err := range board.Changes(ctx) {
//		if err != nil {
//			return err
//		}
//		render(change.Entries, change.Deleted)
//	}
//
// A state never has a gap. A loop over [SharedState.Changes] runs on the caller's goroutine, and a
// slow loop gets merged changes without delaying the client. [Client.Update] applies several
// operations atomically, and [Client.UpdateIf] does so only if the state has not changed.
// [Config.AcceptState] receives the state channels to which the backend subscribes the client.
//
// A backend streams an answer into a key with package hawser/edge/client/app. Clients read the text
// with [Entry.Text], and stop the backend with [SharedState.Cancel].
//
// # Delivery
//
// Except for Token, TokenFunc, Login.Data and Dial, all callbacks run on a single goroutine. They run one at
// a time, in the same order as the server's messages.
//
// On a channel with history, each publication is delivered once and in order, even across
// reconnects and moves. If that is not possible, the client reports a [Gap] to
// [SubscriptionConfig.Recover] or [Config.OnGap]. The callback runs before any later publication is
// delivered, so it can reload the application's state. On a channel without history, publications
// sent while the client is disconnected or moving can be lost, which is also reported as a Gap.
//
// A slow handler delays the other callbacks, but the client keeps reading, so a handler can make calls
// and wait for their responses. Up to [Config.QueueLen] messages of each kind can wait. A burst may exceed
// that limit for one second and by 32 MiB. After that, the client increments [Stats.Stalls] and does this:
//
//   - It drops the subscription's publications and reads them from history when the handler has caught
//     up, so they may follow later messages of other kinds. If the channel has no history or no longer
//     retains them, the client reports a Gap. A subscription with Latest skips to the newest publication.
//   - It merges member events, and reports only the differences.
//   - It drops direct messages, and ignores new subscriptions from the backend. It counts both in
//     [Stats.Dropped] and logs a warning.
//
// Once 256 calls to a callback such as OnState or OnMove are waiting, a further call replaces the last one.
//
// # Errors and limits
//
// A rejected command returns an [*Error], and the connection stays open. Some errors are detected
// before anything is sent. Invalid tags, an invalid filter or JSON nested more than 58 levels deep
// cause error 400. A message that exceeds the server's size limit causes error 413.
//
// A timeout is an unknown outcome. Unless the error matches [ErrNotSent] or is an [*Error] with a
// code below 500, a publication may have been delivered, or may still arrive. To retry without a
// duplicate, put an ID in the data, keep it for every attempt, and let subscribers skip an ID that
// they have seen. A backend can use an idempotency key instead.
//
// The client uses at most half of the server's rate limit to restore subscriptions, so that the
// application can keep publishing. An application that exceeds the rate limit receives error 429
// and is eventually disconnected with rate_limited.
//
// [Config.OnDegraded] reports when the node cannot deliver publications, for example because NATS
// is unreachable. Commands may then fail with error 503, but the connection stays open and channels
// with history do not lose any publications.
//
// Errors that are not reported to any callback are logged to [Config.Logger] or slog.Default.
//
// # Moving between nodes
//
// A draining node asks its clients to move. The client opens a second connection, resumes its
// session and subscriptions on it, and closes the first connection once its pending commands have
// completed. The state remains Connected, and [Config.OnMove] reports the new node. New commands
// wait briefly during the switch. A channel without history may miss a publication that is sent at
// that moment, so its subscription reports a gap.
//
// Running calls and streaming RPCs continue on the first connection for as long as its node allows.
// After that, they fail with a [*DisconnectError] that has Code cause.Moved and Advice cause.Retry.
//
// # Failing over to another region
//
// [Config.FailoverURLs] lists other regions as groups of URLs in order of priority:
//
//	client.Config{
//		URL:          "wss://eu.example.com/ws/demo",
//		FailoverURLs: [][]string{{"wss://us.example.com/ws/demo"}},
//	}
//
// If no URL of the current group has accepted the client for about 5 seconds, the client connects
// to the first other group that does. A rejected token does not cause a failover. The client
// resubscribes with its positions, so a channel with a home region continues without a gap, provided
// that its home is still reachable. A channel without a home reports a [Gap].
//
// After a failover, the client checks the preferred groups about once per [Config.FailbackAfter].
// After two successful checks in a row, it moves back, and the state remains Connected. Each change
// of group starts a new session. [Client.Group] and [Config.OnGroup] report the group.
//
// # Networks that block WebSockets
//
// If a proxy blocks WebSockets, or passes the handshake and then drops or cuts the frames, the client
// falls back to HTTP streaming. All features remain available, and the subprotocol stays the same
// unless a proxy changes the Accept header, in which case the stream uses JSON. The client
// checks periodically whether WebSockets work again, and then moves the session to a WebSocket. It
// keeps the stream until the WebSocket has connected. An overloaded server does not cause the fallback.
//
// # Security
//
// The client never follows a redirect from wss to ws, and never puts a token in a URL. It does not
// read configuration from files or environment variables.
package client
