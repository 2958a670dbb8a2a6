// Package snapshots copies hawser's JetStream streams to and from backups, with the snapshot and
// restore requests of the JetStream API. Package backup coordinates the cluster around it.
//
// # Terms
//
//   - A snapshot is the byte stream in which NATS exports a stream. Since nats-server 2.15, it
//     is a compressed sequence of messages. Earlier servers export their files, and this package
//     copies such a snapshot without reading it.
//   - The tail consists of the messages that a stream stores while its snapshot is being read.
//     The backup needs them, because each may have displaced a message that was not read yet.
//   - A batch is a run of messages that a restore sends before it waits for NATS to store them.
//   - A parked stream has been restored, but accepts no publications and no direct reads until it
//     is activated.
//
// The package starts no goroutines. Each call holds at most a few megabytes in memory.
package snapshots
