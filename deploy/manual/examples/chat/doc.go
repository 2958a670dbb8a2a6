// Command chat is the example application of the Go tutorial in
// deploy/manual/start/tutorial-go.md. It serves a chat with rooms, a member list and private
// reminders. The program signs tokens, handles RPC calls and publishes reminders, while hawser
// holds the WebSocket connections.
//
// This is only an example. It trusts the user name in the URL, and it loses pending reminders
// when it exits.
package main
