// Command tutorial is the application that README.md beside it builds: a chat
// with rooms, private reminders and a list of members. It signs tokens,
// answers the page's calls and publishes; hawser holds the connections.
//
// Goroutines: those of net/http and nats.go, and one timer for each reminder,
// which ends with the process.
//
// It refuses to be more than an example: there is no login, and reminders are
// lost with the process.
package main
